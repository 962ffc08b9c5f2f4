import { z } from 'zod';
import { serviceStates } from '../../common/service-states.ts';
import { instanceStates } from '../../machines/services/instance.ts';
import { copyStates } from '../../machines/services/volumes/inventory.ts';
import { updateStates } from '../services/update-body.ts';
import { flag, integer, leader, named, text, texts, time } from './fields.ts';

const instanceFields = {
  id: text,
  node: text.nullable(),
  state: z.enum(instanceStates),
  epoch: integer,
  replaces: text.nullable(),
  restarts: integer,
  addresses: z.array(z.object({ service: text, port: integer, address: text })),
  message: text.describe('Why the instance is pending, has exited or was not replaced.'),
  changed_at: time,
};
const instance = named(
  'Instance',
  z.object({
    ...instanceFields,
    outdated: flag.describe('It runs an earlier version of the service.'),
  }),
);
export const listedInstance = named(
  'ListedInstance',
  z.object({ deployment: text, service: text, ...instanceFields }),
);

export const decision = named(
  'PlacementDecision',
  z.object({
    number: integer,
    at: time,
    term: integer,
    deployment: text,
    service: text,
    instance: text,
    from: text.nullable(),
    to: text.nullable(),
    why: text,
    scores: z.array(z.object({ node: text, score: z.number().nullable(), why: text })),
  }),
);

const deploymentFields = { name: text, can_roll_back: flag, by: text, changed_at: time };
export const deploymentSummary = named(
  'DeploymentSummary',
  z.object({
    ...deploymentFields,
    services: texts,
    state: z.enum(serviceStates).describe('The worst state of its services.'),
  }),
);

const publishedPort = z.object({
  host: text,
  port: integer,
  service: text,
  target: integer,
  protocol: z.enum(['tcp', 'udp']).optional().describe('Defaults to `tcp`.'),
  nodes: texts.describe('The nodes that listen on the port.'),
  message: text,
});

const volume = named(
  'Volume',
  z.object({
    name: text.describe('The name, the host path, or the mount point that an image declares.'),
    kind: z.enum(['volume', 'image', 'bind', 'external']),
    services: texts,
    replica: integer.nullable().describe('Null if all replicas share the volume.'),
    node: text.describe('The server that holds the data.'),
    movable: flag.describe('A move or drain can copy it.'),
    message: text.describe('Why its last move failed, or why a drain cannot move it.'),
  }),
);
export const volumeCopy = named(
  'VolumeCopy',
  z.object({
    deployment: text,
    name: text,
    id: text.describe('Identifies the copy within its deployment.'),
    kind: volume.shape.kind,
    node: text,
    state: z.enum(copyStates),
    size_bytes: integer.nullable().describe('As last measured. Null if unknown.'),
    services: texts.describe('The services that last mounted the volume, if known.'),
    engine_name: text.nullable().describe('The name in the container engine or in Kubernetes.'),
    message: text.describe('Why its last move or its deletion failed.'),
  }),
);
const volumeMove = z.object({
  volumes: texts,
  to: text,
  phase: z.enum(['stopping', 'copying', 'starting', 'reverting']),
});

const updateState = z.enum(updateStates);
const update = z.object({
  kind: z.enum(['update', 'restart', 'rollback']),
  state: updateState.describe('Final, unless it is `updating` or `rolling_back`.'),
  started_at: time,
  failure: z
    .object({ service: text, instance: text, node: text.nullable(), message: text })
    .nullable()
    .describe('The last new instance that failed. `message` has the cause and the last output.'),
  kept: texts.describe('After an automatic rollback, the services that keep the new release.'),
  services: z.array(
    z.object({
      name: text,
      state: updateState,
      replicas: integer,
      updated: integer.describe('The replicas that have passed their monitor period.'),
      failed: integer,
    }),
  ),
});

const image = z.object({
  name: text,
  id: text.nullable().describe('The image that this version runs. Null until it is pinned.'),
  digest: text.nullable().describe('Its reference in a registry, if it has one.'),
});

export const deployment = named(
  'Deployment',
  z.object({
    ...deploymentFields,
    services: z.array(
      z.object({
        name: text,
        replicas: integer,
        version: integer.describe('Changes whenever its instances have to be replaced.'),
        instances: z.array(instance),
        image: image.nullable().describe('Null for a process.'),
      }),
    ),
    origin: z
      .object({ folder: text, repository: text.nullable() })
      .nullable()
      .describe('The folder and git repository from which the CLI deployed it, unverified.'),
    published: z.array(publishedPort),
    volumes: z.array(volume),
    move: volumeMove.nullable().describe('The move of volumes in progress.'),
    update: update.nullable().describe('Null if the last change replaced no instances.'),
    decisions: z.array(decision),
  }),
);

export const node = named(
  'Node',
  z.object({
    name: text,
    state: z.enum(['open', 'cordoned', 'draining', 'lost', 'without services']),
    availability: z
      .enum(['open', 'cordoned', 'draining', 'lost'])
      .describe('Like `state`, but also for a server without services.'),
    level: integer.nullable().describe('The load level.'),
    cpu: z.number(),
    memory: z.number(),
    drivers: z.record(text, z.object({ usable: flag, note: text })),
    labels: z.record(text, text),
    lease_until: time.nullable().describe('The node stops its services then, unless renewed.'),
    instances: texts,
  }),
);

export const policy = named(
  'PlacementPolicy',
  z.object({
    fenceMs: integer,
    graceMs: integer,
    weights: z.object({ level: integer, recent: integer, same: integer }),
    balancing: z.object({ levels: integer, afterMs: integer, quietMs: integer }),
  }),
);

const placement = { service: text, instance: text, node: text.nullable() };
export const deployResult = named(
  'DeployResult',
  z.object({
    name: text,
    changed: flag,
    instances: z.array(z.object({ ...placement, level: integer, message: text })),
    warnings: texts,
    leader,
  }),
);
export const plan = named(
  'DeploymentPlan',
  z.object({
    changes: flag,
    decisions: z.array(decision),
    ends: z.array(z.object({ ...placement, why: text })).describe('The instances that would stop.'),
    whole: flag.describe('The plan lists every step.'),
    warnings: texts,
  }),
);

export const placements = z.object({ placements: z.array(decision) });
