apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: users.rpk.internal
spec:
  group: rpk.internal
  scope: Namespaced
  names: {kind: User, plural: users, singular: user, categories: [rpk]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            status: {type: object, x-kubernetes-preserve-unknown-fields: true}
            spec:
              type: object
              required: [cluster]
              x-kubernetes-validations:
                - rule: self.cluster == oldSelf.cluster && has(self.name) == has(oldSelf.name) && (!has(self.name) || self.name == oldSelf.name)
                  message: cluster and name cannot change; create another resource
              properties:
                cluster: {type: string, maxLength: 63, description: The name of the Helm release in this namespace.}
                name: {type: string, minLength: 1, maxLength: 255, description: "The user's name, if it is not that of the resource."}
                deletionPolicy:
                  type: string
                  enum: [Retain, Delete]
                  default: Delete
                  description: Whether deleting the resource deletes the user and its ACLs. The chart value operator.revokeDeletedUsers overrides Retain.
                mechanism: {type: string, enum: [SCRAM-SHA-256, SCRAM-SHA-512]}
                passwordSecret:
                  description: Without it, the operator generates a Secret and names it in status.passwordSecret.
                  type: object
                  required: [name]
                  properties:
                    name: {type: string, pattern: '^[a-z0-9][a-z0-9.-]*$'}
                    key: {type: string, default: password}
                acls:
                  type: array
                  description: As in a cluster file, without principal. Each entry needs operations.
                  items: {type: object, x-kubernetes-preserve-unknown-fields: true}
