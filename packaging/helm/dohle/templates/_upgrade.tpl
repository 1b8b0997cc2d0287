{{/* Takes a list of the root context and a Secret's name. Gives the digest of its tls.crt, and then that of each certificate in its
     ca.crt, with blanks between them; nothing if it cannot be looked up. */}}
{{- define "dohle.tlsDigests" -}}
{{- if last . }}
{{- with (lookup "v1" "Secret" (first .).Release.Namespace (last .)).data }}
{{- get . "tls.crt" | sha256sum | trunc 16 }}
{{- range regexFindAll "(?s)BEGIN CERTIFICATE.*?END CERTIFICATE" (get . "ca.crt" | b64dec) -1 | sortAlpha }} {{ nospace . | sha256sum | trunc 16 }}{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Refuses an upgrade whose rolling update could not complete. `helm template` sees no installed release, and so checks nothing. */}}
{{- define "dohle.checkUpgrade" -}}
{{- $namespace := .Release.Namespace }}
{{- $brokers := lookup "apps/v1" "StatefulSet" $namespace (printf "%s-broker" .Release.Name) }}
{{- if $brokers }}
{{- $controllers := lookup "apps/v1" "StatefulSet" $namespace (printf "%s-controller" .Release.Name) }}
{{- $config := "" }}
{{- $secret := "" }}
{{- range $brokers.spec.template.spec.volumes }}
{{- if eq .name "config" }}{{ $config = .configMap.name }}{{ else if eq .name "tls" }}{{ $secret = .secret.secretName }}{{ end }}
{{- end }}

{{- $id := include "dohle.installedClusterId" . }}
{{- $guessed := and (eq $id (include "dohle.derivedClusterId" .)) (eq .Values.clusterId "5L6g3nShT-eMCtK--X86sw") }}
{{- if and (ne $id (include "dohle.clusterId" .)) (not $guessed) }}{{ fail (printf "clusterId cannot change; the release has %s" $id) }}{{ end }}

{{- $voters := dig "data" "server.properties" "" (lookup "v1" "ConfigMap" $namespace $config) | regexFind "(?m)^controller\\.quorum\\.voters=.*" | trimPrefix "controller.quorum.voters=" }}
{{- if and $voters (ne $voters (include "dohle.voters" .)) }}
{{- $count := len (splitList "," $voters) }}
{{- $advice := ternary (printf "keep controllers.replicas=%d" $count) (printf "keep controllers.replicas=0, and set controllers.combined=%d" $count) (hasPrefix "1000@" $voters) }}
{{- fail (printf "the voters cannot change after the first start; %s" $advice) }}
{{- end }}

{{- range $role, $pair := dict "brokers" (list $brokers .Values.brokers) "controllers" (list $controllers .Values.controllers) }}
{{- with first $pair }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- $size := $claim.resources.requests.storage }}
{{- $resized := ne (include "dohle.bytes" $size) (include "dohle.bytes" (last $pair).storage) }}
{{- if or $resized (ne ($claim.storageClassName | default "") $.Values.storageClass) }}
{{- fail (printf "Kubernetes cannot change the volumes of a StatefulSet; keep %s.storage=%s and storageClass, and enlarge the PersistentVolumeClaims instead" $role $size) }}
{{- end }}
{{- end }}
{{- end }}

{{- $running := 0 }}
{{- range list $brokers $controllers }}{{ with . }}{{ $running = add $running .spec.replicas (dig "status" "replicas" 0 .) }}{{ end }}{{ end }}
{{- if $running }}
{{- $stop := "; stop all nodes first, as \"Turn TLS on or off\" in docs/kubernetes.md describes" }}
{{- if ne (empty $secret) (empty .Values.tls.secretName) }}{{ fail (print "nodes with and without TLS cannot reach each other, so a rolling update cannot set or clear tls.secretName" $stop) }}{{ end }}
{{- $old := dig "metadata" "annotations" "dohle/tls-digests" "" $brokers | default (include "dohle.tlsDigests" (list . $secret)) }}
{{- $new := include "dohle.tlsDigests" (list . .Values.tls.secretName) }}
{{- if and $old $new }}
{{- $old = splitList " " $old }}
{{- $new = splitList " " $new }}
{{- $added := false }}
{{- $removed := false }}
{{- range rest $new }}{{ if not (has . (rest $old)) }}{{ $added = true }}{{ end }}{{ end }}
{{- range rest $old }}{{ if not (has . (rest $new)) }}{{ $removed = true }}{{ end }}{{ end }}
{{- if gt (len (compact (list $added $removed (ne (first $old) (first $new))))) 1 }}
{{- fail (print "old and new pods might not trust each other: one upgrade may add to ca.crt, replace tls.crt, or remove from ca.crt, but only one of these. Follow \"Rotate the CA\"" (replace "; stop" ", or stop" $stop)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
