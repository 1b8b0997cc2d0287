{{/* Values that are refused. */}}
{{- if and .Values.scram.secretName (not .Values.tls.secretName) }}{{ fail "scram.secretName needs tls.secretName: without it the listeners between the nodes admit anybody" }}{{ end }}
{{- if and .Values.external.hosts (ne (len .Values.external.hosts) (int .Values.brokers.replicas)) }}{{ fail "external.hosts needs one name for each broker" }}{{ end }}
{{- if and (not .Values.tier.url) (or .Values.tier.endpoint .Values.tier.region .Values.tier.secretName) }}{{ fail "the other values of tier need tier.url" }}{{ end }}
{{- if and (.Values.declare).secretName (not .Values.declare.file) }}{{ fail "declare.secretName needs declare.file" }}{{ end }}
{{- $reserved := list "listeners" "advertised.listeners" "listener.security.protocol.map" "controller.listener.names" "inter.broker.listener.name" "node.id" "process.roles" "log.dir" "log.dirs" "controller.quorum.voters" "dohle.http.listener" (ternary "config.providers" "" (ne .Values.tls.secretName "")) }}
{{- if (.Values.registry).enabled }}{{ $reserved = append $reserved "dohle.registry.listener" }}{{ end }}
{{- if (.Values.console).enabled }}
{{- $reserved = append $reserved "dohle.console.https.listener" }}
{{- if not .Values.scram.secretName }}{{ fail "console.enabled needs scram.secretName: without a SASL listener, nobody can log in" }}{{ end }}
{{- if get .Values.settings "dohle.console.oidc.client.secret" }}{{ fail "settings: dohle.console.oidc.client.secret would be stored in a ConfigMap; put it into the Secret of console.secretName, as KAFKA_DOHLE_CONSOLE_OIDC_CLIENT_SECRET" }}{{ end }}
{{- else if or (.Values.console).secretName ((.Values.console).ingress).host }}{{ fail "the other values of console need console.enabled" }}
{{- end }}
{{- range $name, $value := .Values.settings }}
{{- if has $name $reserved }}{{ fail (printf "settings: the chart sets %s itself; remove it" $name) }}{{ end }}
{{- if and (hasSuffix ".replication.factor" $name) (gt (int $value) (int $.Values.brokers.replicas)) }}{{ fail (printf "settings: %s is above brokers.replicas" $name) }}{{ end }}
{{- end }}
{{- if and (get .Values.settings "authorizer.class.name") (not (get .Values.settings "super.users")) }}{{ fail "settings: authorizer.class.name needs super.users with the nodes' principal: the subject of their certificate, or User:ANONYMOUS without tls" }}{{ end }}
{{- if and (not (get .Values.settings "authorizer.class.name")) (ne (get .Values.settings "dohle.security.allow.unenforced" | toString | lower) "true") }}
{{- $hint := "would not be enforced; in settings, set authorizer.class.name to org.apache.kafka.metadata.authorizer.StandardAuthorizer, and super.users to the nodes' principal" }}
{{- if get (fromYaml ((.Values.declare).file | default "")) "acls" }}{{ fail (printf "the ACLs of declare.file %s" $hint) }}{{ end }}
{{- if get .Values.settings "super.users" }}{{ fail (printf "super.users %s" $hint) }}{{ end }}
{{- if eq (get .Values.settings "allow.everyone.if.no.acl.found" | toString | lower) "false" }}{{ fail (printf "allow.everyone.if.no.acl.found=false %s" $hint) }}{{ end }}
{{- end }}
{{- if and .Values.controllers.replicas .Values.controllers.combined }}{{ fail "controllers.combined is only for controllers.replicas=0" }}{{ end }}
{{- if gt (int .Values.controllers.combined) (int .Values.brokers.replicas) }}{{ fail "controllers.combined is above brokers.replicas" }}{{ end }}
{{- if and .Values.external.allowAnonymous .Values.scram.secretName }}{{ fail "external.allowAnonymous has no effect with scram.secretName; remove one of them" }}{{ end }}
{{- if and .Values.external.hosts (not .Values.external.allowAnonymous) (not .Values.scram.secretName) }}
{{- if not .Values.tls.secretName }}{{ fail "external.hosts without tls.secretName gives full access to anybody who reaches the load balancers; set tls.secretName, or external.allowAnonymous=true" }}{{ end }}
{{- if ne (get .Values.settings "listener.name.external.ssl.client.auth" | default "required" | toString | lower) "required" }}{{ fail "settings: that listener.name.external.ssl.client.auth admits anybody from outside; it needs external.allowAnonymous=true" }}{{ end }}
{{- end }}
{{- include "dohle.checkUpgrade" . }}
