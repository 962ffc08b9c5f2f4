import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import type { Unit } from '../../../machines/services/unit.ts';
import type { Random } from '../../core/random.ts';
import type { ServicesDraft } from './data.ts';

/* Generates the units and operations of volumes, moves and dependencies. */

const volumeMounts = ['data', 'data', 'files'].map(source => ({ kind: 'volume', source }));
const bindMount = { kind: 'folder', source: '/srv' };
const conditions = ['started', 'healthy', 'completed'] as const;

/** Returns the unit with a specification that may mount volumes and depend on `store`. */
export function withRandomVolumes(random: Random, unit: Unit, isShared: boolean): Unit {
  const services = unit.services.map((name, index) => ({
    name,
    mounts: [
      ...volumeMounts.filter(() => random.chance(0.3)),
      ...(random.chance(0.05) ? [bindMount] : []),
    ],
    after: unit.services.slice(0, index).map(service => ({ service })),
  }));
  const hasDependency = !unit.services.includes('store') && random.chance(0.3);
  const spec = {
    services,
    sharedVolumes: isShared ? ['data'] : undefined,
    dependsOn: hasDependency
      ? [{ service: 'store', condition: random.pick(conditions) }]
      : undefined,
  };
  return { ...unit, content: encodeUtf8(JSON.stringify(spec)) };
}

/** Returns an agent's next step for a move or a start, sometimes from a stale agent. */
export function randomVolumeOperation(
  random: Random,
  services: ServicesDraft,
): Operation | undefined {
  const move = services.view.volumes.state.moves.values().find(({ phase }) => phase === 'copying');
  if (move !== undefined && random.chance(0.6)) {
    const { deployment, to: node, attempt } = move;
    if (attempt === 0 || random.chance(0.2)) return { op: 'services.beginCopy', deployment, node };
    return {
      op: 'services.finishCopy',
      deployment,
      attempt: attempt + (random.chance(0.1) ? 1 : 0),
      error: random.chance(0.2) ? 'the disk is full' : undefined,
    };
  }
  const startingInstances = services.instances.filter(({ state }) => state === 'starting');
  const instance = startingInstances[random.below(startingInstances.length + 0.01)];
  if (instance === undefined) return undefined;
  const [service = ''] = instance.services;
  return {
    op: 'services.claimVolumes',
    instance: instance.id,
    epoch: instance.epoch - (random.chance(0.1) ? 1 : 0),
    imageVolumes: random.chance(0.1) ? [{ service, path: '/var/lib' }] : [],
  };
}
