{{/*
The name of the StatefulSet. Under an alias, .Chart.Name is that alias. It is appended even if the
release's name contains it, because that name may contain two aliases.

The chart of 0.9.0 ignored aliases. Its StatefulSet keeps its name, because a new name would be a
new, empty cluster. An annotation tells which alias a later StatefulSet belongs to.
*/}}
{{- define "gossip-raft.name" -}}
{{- $name := .Release.Name -}}
{{- if not (contains "gossip-raft" $name) }}{{ $name = printf "%s-gossip-raft" $name }}{{ end -}}
{{- $name = include "gossip-raft.shorten" $name -}}
{{- if .Values.fullnameOverride -}}
{{- $name = .Values.fullnameOverride -}}
{{- else if ne .Chart.Name "gossip-raft" -}}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" dict -}}
{{- $isOurs := eq (get $existing "meta.helm.sh/release-name") .Release.Name -}}
{{- if not (and $isOurs (has (get $existing "gossip-raft/alias") (list "" .Chart.Name))) -}}
{{- if regexMatch "(?i).[-_](api|backup|secrets)$" .Chart.Name -}}
{{- fail (printf "the alias %q ends like the name of an object of another alias; choose one that does not end in -api, -backup or -secrets, or set fullnameOverride" .Chart.Name) -}}
{{- end -}}
{{- $name = printf "%s-%s" .Release.Name (.Chart.Name | lower | replace "_" "-" | trimAll "-") | include "gossip-raft.shorten" -}}
{{- end -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" $name) -}}
{{- fail (printf "%q cannot name a Service, which must start with a letter and have no dot; choose another release name, or set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/*
Limits a name to 40 characters, which leaves room for the suffixes of the chart and of Kubernetes.
A shortened name ends in a hash, so that it stays unique.
*/}}
{{- define "gossip-raft.shorten" -}}
{{- if gt (len .) 40 }}{{ trunc 31 . | trimSuffix "-" }}-{{ sha256sum . | trunc 8 }}{{ else }}{{ . }}{{ end -}}
{{- end -}}

{{/* The names of a Service of this release, as a JSON list. Takes the root context and the name. */}}
{{- define "gossip-raft.dnsNames" -}}
{{- $root := first . -}}
{{- $name := last . -}}
{{- $qualified := printf "%s.%s" $name $root.Release.Namespace -}}
{{- list $name $qualified (printf "%s.svc" $qualified) (printf "%s.svc.%s" $qualified $root.Values.clusterDomain) | toJson -}}
{{- end -}}

{{/* The names of the API's Service, and those from the settings, as a JSON list. */}}
{{- define "gossip-raft.apiHosts" -}}
{{- $service := include "gossip-raft.dnsNames" (list . (printf "%s-api" (include "gossip-raft.name" .))) | fromJsonArray -}}
{{- concat $service (.Values.settings.allowedHosts | default list) | uniq | toJson -}}
{{- end -}}

{{/* The hosts of the certificate, as a JSON list. Clients refuse a wildcard before a single label. */}}
{{- define "gossip-raft.certificateHosts" -}}
{{- $pods := include "gossip-raft.dnsNames" (list . (printf "*.%s" (include "gossip-raft.name" .))) | fromJsonArray -}}
{{- concat (include "gossip-raft.apiHosts" . | fromJsonArray) (rest $pods) | toJson -}}
{{- end -}}

{{/* Not empty if the Job issues the certificate. */}}
{{- define "gossip-raft.hasOwnCa" -}}
{{- if and .Values.tls.existingSecret .Values.tls.issuerRef -}}
{{- fail "set either tls.existingSecret or tls.issuerRef, not both" -}}
{{- end -}}
{{- if not (or .Values.tls.existingSecret .Values.tls.issuerRef) }}true{{ end -}}
{{- end -}}

{{/*
The Secret with the servers' certificate. The Job cannot change a Secret, so each of its
certificates has a name of its own.
*/}}
{{- define "gossip-raft.tlsSecret" -}}
{{- if include "gossip-raft.hasOwnCa" . -}}
{{- include "gossip-raft.name" . }}-tls-{{ int .Values.tls.revision }}-{{ include "gossip-raft.certificateHosts" . | sha256sum | trunc 8 -}}
{{- else -}}
{{- .Values.tls.existingSecret | default (printf "%s-tls" (include "gossip-raft.name" .)) -}}
{{- end -}}
{{- end -}}

{{/* The ConfigMap with the trusted CAs as a JSON object with "name" and "key", which may be empty. */}}
{{- define "gossip-raft.trustBundle" -}}
{{- $bundle := .Values.tls.trustBundle | default dict -}}
{{- if $bundle }}{{ $bundle = dict "name" $bundle.configMap "key" ($bundle.key | default "ca.crt") }}{{ end -}}
{{- toJson $bundle -}}
{{- end -}}

{{/* The Secret from which clients read ca.crt, unless there is a trust bundle. */}}
{{- define "gossip-raft.caSecret" -}}
{{- if include "gossip-raft.hasOwnCa" . }}{{ include "gossip-raft.name" . }}-ca{{ else }}{{ include "gossip-raft.tlsSecret" . }}{{ end -}}
{{- end -}}

{{- define "gossip-raft.adminSecret" -}}
{{- .Values.adminToken.existingSecret | default (printf "%s-admin" (include "gossip-raft.name" .)) -}}
{{- end -}}
