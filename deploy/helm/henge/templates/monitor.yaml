{{- if include "henge.isOn" .Values.serviceMonitor -}}
{{- $secret := .Values.tlsSecret | default (include "henge.release" . | fromJson).identity }}
{{- $file := ternary "node" "tls" (empty .Values.tlsSecret) -}}
# For the Prometheus operator. The job is called henge, as the rules in deploy/monitoring expect.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "henge.name" . | quote }}
  {{- with .Values.monitorLabels }}
  labels: {{ include "henge.texts" . }}
  {{- end }}
  {{- with .Values.monitorAnnotations }}
  annotations: {{ include "henge.texts" . }}
  {{- end }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{ include "henge.labels" . }}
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
