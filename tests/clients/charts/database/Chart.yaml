apiVersion: v2
name: database
description: A StatefulSet whose generated password outlives upgrades.
version: 1.0.0
