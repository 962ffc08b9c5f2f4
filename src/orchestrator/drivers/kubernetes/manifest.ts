import type { InstanceSpec } from '../../spec/driver.ts';
import { assertAllowed } from '../../spec/requirements.ts';
import { type ServiceSpec, type UnitSpec, unitSpecSchema } from '../../spec/unit-spec.ts';
import { buildResourceName, type Labels } from '../container/container-labels.ts';
import type { ContainerOptions } from '../container/engine-driver.ts';
import {
  buildDeploymentLabels,
  buildHomeLabels,
  buildRunLabels,
  buildServiceLabel,
  labelPrefix,
  toName,
} from './names.ts';
import { buildPodSpec, listPorts } from './pod-spec.ts';
import { PodVolumes } from './pod-volumes.ts';
import { checkSupport } from './unsupported.ts';

export type ManifestOptions = Pick<ContainerOptions, 'owner' | 'allow'>;
export type Manifests = ReturnType<typeof buildManifests>;

/** Builds the Kubernetes objects of an instance. Throws if it is not allowed or not supported. */
export function buildManifests(spec: InstanceSpec, options: ManifestOptions) {
  const { owner, allow } = options;
  const unit = unitSpecSchema.parse(JSON.parse(spec.content));
  assertAllowed({ driver: 'kubernetes', spec: unit }, allow);
  const warnings = checkSupport(unit);
  const { instance, deployment } = spec;
  const name = toName(buildResourceName(owner, instance, spec.epoch).replaceAll('.', '-'));
  const deploymentLabels = buildDeploymentLabels(owner, deployment);
  const labels = { ...deploymentLabels, ...buildRunLabels(owner, spec) };
  const sharedMetadata = {
    labels: { ...deploymentLabels, ...buildHomeLabels(owner) },
    annotations: withPrefix({ deployment }),
  };
  const volumes = new PodVolumes({ ...options, spec, unit, secretName: name });
  const { podSpec, serviceNames } = buildPodSpec(spec, unit, { ...options, volumes });
  const annotations = withPrefix({
    cluster: owner.cluster,
    node: owner.node,
    deployment,
    unit: spec.unit,
    instance,
    services: serviceNames.join(),
  });
  const podLabels = Object.assign({ ...labels }, ...serviceNames.map(buildServiceLabel));
  const template = { metadata: { labels: podLabels, annotations }, spec: podSpec };
  const metadata = { name, labels, annotations };
  return {
    workload:
      unit.runsOnce === true
        ? // The cluster's restart policy decides about retries.
          { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: { backoffLimit: 0, template } }
        : {
            apiVersion: 'apps/v1',
            kind: 'Deployment',
            metadata,
            spec: { replicas: 1, selector: { matchLabels: labels }, template },
          },
    secrets: volumes.buildSecrets(metadata),
    claims: volumes.buildClaims(sharedMetadata),
    services: buildServices(unit, deploymentLabels, sharedMetadata),
    isStandard: unit.services.some(service => service.isStandard),
    warnings: [...warnings, ...listRenamed(unit)],
  };
}

const withPrefix = (values: Labels): Labels =>
  Object.fromEntries(Object.entries(values).map(([key, value]) => [`${labelPrefix}${key}`, value]));

/** DNS ignores case. */
const listHostNames = ({ name, aliases = {} }: ServiceSpec): string[] => [
  ...new Set([name, ...Object.values(aliases).flat()].map(host => host.toLowerCase())),
];

const listRenamed = ({ services }: UnitSpec): string[] =>
  services
    .flatMap(listHostNames)
    .filter(host => toName(host) !== host)
    .map(
      host => `${host} is not a valid name for a Kubernetes Service; connect to ${toName(host)}`,
    );

/** The Services are headless, so that undeclared ports are reachable too, as in Compose. */
const buildServices = ({ services }: UnitSpec, deploymentLabels: Labels, metadata: object) =>
  services.flatMap(service =>
    listHostNames(service).map(host => ({
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: toName(host), ...metadata },
      spec: {
        clusterIP: 'None',
        selector: { ...deploymentLabels, ...buildServiceLabel(service.name) },
        ports: listPorts(service).map(({ containerPort: port, protocol }) => ({
          name: `${protocol.toLowerCase()}-${port}`,
          port,
          protocol,
        })),
      },
    })),
  );
