apiVersion: v2
name: henge
description: A replicated cache cluster for Node.js
type: application
version: 0.8.0
appVersion: 0.8.0
