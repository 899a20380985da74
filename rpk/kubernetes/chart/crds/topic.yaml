apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: topics.rpk.internal
spec:
  group: rpk.internal
  scope: Namespaced
  names: {kind: Topic, plural: topics, singular: topic, categories: [rpk]}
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
                name: {type: string, minLength: 1, maxLength: 255, description: "The topic's name, if it is not that of the resource."}
                deletionPolicy:
                  type: string
                  enum: [Retain, Delete]
                  default: Retain
                  description: Whether deleting the resource deletes the topic.
                partitions: {type: integer, minimum: 1}
                replicas: {type: integer, minimum: 1}
                configs: {type: object, x-kubernetes-preserve-unknown-fields: true}
