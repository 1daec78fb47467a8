{{- if .Values.serviceMonitor -}}
{{- $secret := .Values.tlsSecret | default .Values.identity }}
{{- $file := ternary "node" "tls" (empty .Values.tlsSecret) -}}
# For the Prometheus operator. The job is called henge, as the rules in deploy/monitoring expect.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: { app.kubernetes.io/name: henge, app.kubernetes.io/instance: {{ .Release.Name }} }
  endpoints:
    - port: http
      scheme: https
      tlsConfig:
        serverName: henge
        ca: { secret: { name: {{ $secret }}, key: ca.crt } }
        cert: { secret: { name: {{ $secret }}, key: {{ $file }}.crt } }
        keySecret: { name: {{ $secret }}, key: {{ $file }}.key }
      {{- with .Values.monitorLogin }}
      basicAuth:
        username: { name: {{ . }}, key: username }
        password: { name: {{ . }}, key: password }
      {{- end }}
{{- end }}
