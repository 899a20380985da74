# Admission policies for all releases. They are here because, like the definitions, they need cluster-wide permissions
# and must survive a rollback.
#
# A StatefulSet that is recreated or replaced has one replica until the operator restores the count. Without this policy,
# its controller deletes all other brokers at once. The operator deletes a broker's claim after decommissioning it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: brokers.rpk.internal
spec:
  paramKind: {apiVersion: v1, kind: PersistentVolumeClaim}
  matchConstraints:
    objectSelector:
      matchLabels: {app.kubernetes.io/name: rpk, app.kubernetes.io/component: broker}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}
  matchConditions:
    - name: statefulset-controller
      expression: >-
        request.userInfo.username in
        ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
    # The controller replaces a pod that has ended, for example after an eviction, by deleting it.
    - name: not-ended
      expression: "!(oldObject.status.?phase.orValue('') in ['Failed', 'Succeeded'])"
  validations:
    - expression: params.metadata.name != 'data-' + oldObject.metadata.name || has(params.metadata.deletionTimestamp)
      message: the broker is not decommissioned; set the chart's value replicas, and the operator removes it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: brokers.rpk.internal
spec:
  policyName: brokers.rpk.internal
  validationActions: [Deny]
  paramRef:
    parameterNotFoundAction: Deny
    selector:
      matchLabels: {app.kubernetes.io/name: rpk, app.kubernetes.io/component: broker}
---
# Rejects the chart's hook (templates/storage-check.yaml) if the StatefulSet cannot take the revision's storage values.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: storage.rpk.internal
spec:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    objectSelector:
      matchLabels: {app.kubernetes.io/name: rpk, app.kubernetes.io/component: storage-check}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: [CREATE, UPDATE]}
  variables:
    - name: claim
      expression: params.spec.volumeClaimTemplates[0].spec
    - name: size
      expression: string(dyn(variables.claim.resources).requests['storage'])
  validations:
    - expression: >-
        params.metadata.name != object.data.statefulSet ||
        (quantity(variables.size).compareTo(quantity(object.data.size)) == 0 &&
        variables.claim.?storageClassName.orValue('') == object.data.className)
      messageExpression: >-
        'storage.size and storage.className differ from those of the StatefulSet ' + params.metadata.name + ' (' +
        variables.size + '), which cannot change: keep them, or see "Grow the volumes" in docs/kubernetes.md. ' +
        'After a refused rollback, run helm rollback with the deployed revision to unlock the release'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: storage.rpk.internal
spec:
  policyName: storage.rpk.internal
  validationActions: [Deny]
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchLabels: {app.kubernetes.io/name: rpk, app.kubernetes.io/component: broker}
