# Values for a trial on one small machine, as with kind or minikube. The three nodes request 0.3 cores and 1.1 GiB.
imagePullPolicy: IfNotPresent
settings: { memory: 128mb, workers: 1 }
resources: { requests: { cpu: 100m, memory: 384Mi }, limits: { memory: 768Mi } }
