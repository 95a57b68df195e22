apiVersion: v2
name: widgets
description: An operator with its CRD, its rights and a first object.
version: 1.0.0
