import { isImageAllowed } from '../../spec/allow-list.ts';
import type { InstanceSpec } from '../../spec/driver.ts';
import { type ServiceSpec, unitSpecSchema } from '../../spec/unit-spec.ts';
import { buildServiceEnvironment } from '../service-environment.ts';
import { buildResourceName, type ResourceOwner } from './container-labels.ts';

export type ManifestOptions = { readonly home: ResourceOwner; readonly images: readonly string[] };

export const labelPrefix = 'gossip-raft/';
/** The pod's in-memory volume. Each tmpfs mount is a separate subdirectory of it. */
const tmpfsVolumeName = 'memory';
const tmpfsVolumeSize = '64Mi';
export const millisecondsPerSecond = 1000;
/** Kubernetes takes durations in whole seconds, with a minimum of 1. */
const toSeconds = (ms: number): number => Math.max(1, Math.ceil(ms / millisecondsPerSecond));

/** Builds the Deployment manifest for an instance, with least-privilege containers. */
export function buildManifest(spec: InstanceSpec, { home: owner, images }: ManifestOptions) {
  const { services } = unitSpecSchema.parse(JSON.parse(spec.content));
  const name = buildResourceName(owner, spec.instance, spec.epoch)
    .toLowerCase()
    .replaceAll(/[^a-z0-9]/g, '-');
  const { cluster, node } = owner;
  const labels = {
    // Hash the cluster name, which may not be a valid label value.
    [`${labelPrefix}cluster`]: buildResourceName({ cluster, node: '', folder: '' }),
    [`${labelPrefix}home`]: buildResourceName(owner),
    [`${labelPrefix}instance`]: spec.instance,
    [`${labelPrefix}epoch`]: String(spec.epoch),
  };
  const annotationValues = { cluster, node, deployment: spec.deployment, unit: spec.unit };
  const annotations = Object.fromEntries(
    Object.entries(annotationValues).map(([key, value]) => [`${labelPrefix}${key}`, value]),
  );
  return {
    ...{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name, labels, annotations } },
    spec: {
      ...{ replicas: 1, selector: { matchLabels: labels } },
      template: {
        metadata: { labels, annotations },
        spec: {
          automountServiceAccountToken: false,
          terminationGracePeriodSeconds: Math.max(
            ...services.map(({ stopGraceMs }) => toSeconds(stopGraceMs)),
          ),
          volumes: services.some(({ memoryFolders }) => memoryFolders.length > 0)
            ? [
                {
                  name: tmpfsVolumeName,
                  emptyDir: { medium: 'Memory', sizeLimit: tmpfsVolumeSize },
                },
              ]
            : [],
          containers: services.map(service => toContainer(spec, service, { node, images })),
        },
      },
    },
  };
}

function toContainer(
  spec: InstanceSpec,
  service: ServiceSpec,
  { node, images }: { readonly node: string; readonly images: readonly string[] },
): object {
  const {
    name,
    image = '',
    entrypoint,
    command,
    ports,
    mounts,
    files,
    after: dependencies,
  } = service;
  if (!isImageAllowed(image, images))
    throw new Error(`the image ${image} is not allowed on this server`);
  if (mounts.length + files.length + dependencies.length > 0) {
    throw new Error(
      `${name}: the Kubernetes driver does not support volumes, secrets, configs or depends_on`,
    );
  }
  const { memoryMib, cpuMille, workingFolder, memoryFolders } = service;
  const limits = {
    ...(memoryMib === 0 ? {} : { memory: `${memoryMib}Mi` }),
    ...(cpuMille === 0 ? {} : { cpu: `${cpuMille}m` }),
  };
  return {
    ...{ name, image, resources: { limits } },
    ...(entrypoint === undefined ? {} : { command: entrypoint }),
    ...(command.length === 0 ? {} : { args: command }),
    ...(workingFolder === undefined ? {} : { workingDir: workingFolder }),
    env: Object.entries(buildServiceEnvironment(spec, service, { node, ports })).map(
      ([key, value]) => ({
        ...{ name: key, value },
      }),
    ),
    ports: ports.map(containerPort => ({ containerPort })),
    volumeMounts: memoryFolders.map((mountPath, index) => ({
      ...{ name: tmpfsVolumeName, mountPath, subPath: `${name}-${index}` },
    })),
    ...toReadinessProbe(service),
    securityContext: {
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      readOnlyRootFilesystem: service.isReadOnly,
      ...toRunAs(service),
    },
  };
}

/**
 * Converts a health check to a readiness probe. The start period is omitted, because a failing
 * readiness probe never restarts the container.
 */
const toReadinessProbe = ({ health }: ServiceSpec): object =>
  health === undefined
    ? {}
    : {
        readinessProbe: {
          exec: { command: health.command },
          periodSeconds: toSeconds(health.intervalMs),
          timeoutSeconds: toSeconds(health.timeoutMs),
          failureThreshold: health.retries,
        },
      };

function toRunAs({ name, user }: ServiceSpec): object {
  if (user === undefined) return {};
  const [, runAsUser, runAsGroup] = /^(\d+)(?::(\d+))?$/.exec(user) ?? [];
  if (runAsUser === undefined) {
    throw new Error(`${name}: Kubernetes requires a numeric user ID, got ${user}`);
  }
  return {
    runAsUser: Number(runAsUser),
    ...(runAsGroup === undefined ? {} : { runAsGroup: Number(runAsGroup) }),
  };
}
