apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: schemas.rpk.internal
spec:
  group: rpk.internal
  scope: Namespaced
  names: {kind: Schema, plural: schemas, singular: schema, categories: [rpk]}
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
              required: [cluster, schema]
              x-kubernetes-validations:
                - rule: self.cluster == oldSelf.cluster && has(self.name) == has(oldSelf.name) && (!has(self.name) || self.name == oldSelf.name)
                  message: cluster and name cannot change; create another resource
              properties:
                cluster: {type: string, maxLength: 63, description: The name of the Helm release in this namespace.}
                name: {type: string, minLength: 1, maxLength: 255, description: "The subject's name, if it is not that of the resource."}
                deletionPolicy:
                  type: string
                  enum: [Retain, Delete]
                  default: Retain
                  description: Whether deleting the resource deletes the subject.
                schema: {type: string}
                type: {type: string, enum: [AVRO, PROTOBUF, JSON]}
                compatibility: {type: string}
                references:
                  type: array
                  items:
                    type: object
                    required: [name, subject, version]
                    properties: {name: {type: string}, subject: {type: string}, version: {type: integer}}
