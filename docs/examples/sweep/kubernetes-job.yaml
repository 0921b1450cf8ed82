# Runs a million new seeds on 50 pods (Kubernetes 1.29 or later). It needs a ReadWriteMany claim, highwater-sweep,
# with the static binary from `make build` at its root. Start it with `kubectl create -f`. Afterwards, run
#   /sweep/highwater sim merge /sweep/JOB_NAME/shard-*.json
apiVersion: batch/v1
kind: Job
metadata:
  generateName: highwater-sweep-
spec:
  completionMode: Indexed
  completions: 50 # the N of --shard
  parallelism: 50
  backoffLimitPerIndex: 2 # reruns a shard whose pod was evicted
  podFailurePolicy:
    rules:
      # Failing seeds would only fail again. 2 is not listed: a container's first process cannot abort itself, so it
      # also exits with 2 when it crashes.
      - action: FailIndex
        onExitCodes:
          operator: In
          values: [11]
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsUser: 65534
        fsGroup: 65534
      containers:
        - name: sweep
          image: busybox:1.37
          workingDir: /sweep
          command:
            - sh
            - -ec
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              exec ./highwater sim sweep --seeds "random:1000000@$JOB_NAME" --shard "$shard/50" \
                --results "$JOB_NAME/shard-$shard.json" --keep "$JOB_NAME/failures"
          env:
            - name: JOB_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['batch.kubernetes.io/job-name']
          resources:
            limits:
              cpu: "4"
              memory: 4Gi
          volumeMounts:
            - name: sweep
              mountPath: /sweep
      volumes:
        - name: sweep
          persistentVolumeClaim:
            claimName: highwater-sweep
