---
# Source: henge/templates/monitor.yaml
# For the Prometheus operator. The job is called henge, as the rules in deploy/monitoring expect.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: "henge"
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: "henge" }
  endpoints:
    - port: http
      scheme: https
      tlsConfig:
        serverName: henge
        ca: { secret: { name: henge-identity, key: ca.crt } }
        cert: { secret: { name: henge-identity, key: node.crt } }
        keySecret: { name: henge-identity, key: node.key }

