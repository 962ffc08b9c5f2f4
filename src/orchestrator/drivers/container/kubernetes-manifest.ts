import { isImageAllowed } from '../../spec/allow-list.ts';
import type { Work } from '../../spec/driver.ts';
import { type ServiceWork, unitWorkShape } from '../../spec/unit-spec.ts';
import { environmentFor } from '../service-environment.ts';
import { type Home, nameFor } from './container-labels.ts';

export type ManifestOptions = { readonly home: Home; readonly images: readonly string[] };

export const labelPrefix = 'gossip-raft/';
/** The pod's in-memory volume. Each tmpfs mount is a separate subdirectory of it. */
const memoryVolume = 'memory';
const memoryVolumeSize = '64Mi';
export const millisecondsPerSecond = 1000;
/** Kubernetes takes durations in whole seconds, with a minimum of 1. */
const secondsOf = (ms: number): number => Math.max(1, Math.ceil(ms / millisecondsPerSecond));

/** Builds the Deployment manifest for an instance, with least-privilege containers. */
export function manifestOf(work: Work, { home, images }: ManifestOptions) {
  const { services } = unitWorkShape.parse(JSON.parse(work.content));
  const name = nameFor(home, work.instance, work.epoch)
    .toLowerCase()
    .replaceAll(/[^a-z0-9]/g, '-');
  const { cluster, node } = home;
  const labels = {
    // Hash the cluster name, which may not be a valid label value.
    [`${labelPrefix}cluster`]: nameFor({ cluster, node: '', folder: '' }),
    [`${labelPrefix}home`]: nameFor(home),
    [`${labelPrefix}instance`]: work.instance,
    [`${labelPrefix}epoch`]: String(work.epoch),
  };
  const told = { cluster, node, deployment: work.deployment, unit: work.unit };
  const annotations = Object.fromEntries(
    Object.entries(told).map(([key, value]) => [`${labelPrefix}${key}`, value]),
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
            ...services.map(({ stopGraceMs }) => secondsOf(stopGraceMs)),
          ),
          volumes: services.some(({ memoryFolders }) => memoryFolders.length > 0)
            ? [{ name: memoryVolume, emptyDir: { medium: 'Memory', sizeLimit: memoryVolumeSize } }]
            : [],
          containers: services.map(service => containerOf(work, service, { node, images })),
        },
      },
    },
  };
}

function containerOf(
  work: Work,
  service: ServiceWork,
  { node, images }: { readonly node: string; readonly images: readonly string[] },
): object {
  const { name, image = '', entrypoint, command, ports, mounts, files, after } = service;
  if (!isImageAllowed(image, images))
    throw new Error(`the image ${image} is not allowed on this server`);
  if (mounts.length + files.length + after.length > 0) {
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
    env: Object.entries(environmentFor(work, service, { node, ports })).map(([key, value]) => ({
      ...{ name: key, value },
    })),
    ports: ports.map(containerPort => ({ containerPort })),
    volumeMounts: memoryFolders.map((mountPath, place) => ({
      ...{ name: memoryVolume, mountPath, subPath: `${name}-${place}` },
    })),
    ...probeOf(service),
    securityContext: {
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      readOnlyRootFilesystem: service.isReadOnly,
      ...userOf(service),
    },
  };
}

/** A failing readiness probe never restarts the container, so no start period is needed. */
const probeOf = ({ health }: ServiceWork): object =>
  health === undefined
    ? {}
    : {
        readinessProbe: {
          exec: { command: health.command },
          periodSeconds: secondsOf(health.intervalMs),
          timeoutSeconds: secondsOf(health.timeoutMs),
          failureThreshold: health.retries,
        },
      };

function userOf({ name, user }: ServiceWork): object {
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
