import type { NodeId } from '../../common/types.ts';
import type { Volume } from '../../machines/services/volumes/volume.ts';
import type { InstanceSpec } from '../../orchestrator/spec/driver.ts';
import { getCopyName, type VolumeStore } from '../../orchestrator/volumes/volume-store.ts';
import type { Environment } from '../cluster/environment.ts';
import type { Random } from '../core/random.ts';
import { isInactive, ServicesDraft } from '../models/services/data.ts';

const copyDurationMaxMs = 3000;

/**
 * The volumes on all machines. The content of a copy is the number of the last write to it, or 0 if
 * it is empty. Checks that an instance always starts on the last write of a healthy instance.
 */
export class SimulatedVolumes {
  readonly #env: Environment;
  readonly #contentByCopy = new Map<string, number>();
  readonly #lastWriteByVolume = new Map<string, number>();
  /** Deployments that the user has moved with empty volumes. */
  readonly #resetDeployments = new Set<string>();
  #writeCount = 0;

  constructor(env: Environment) {
    this.#env = env;
  }

  allowEmptyVolumes(deployment: string): void {
    this.#resetDeployments.add(deployment);
  }

  createStore(node: NodeId, random: Random, wait: (ms: number) => Promise<unknown>): VolumeStore {
    const getKey = (volume: Volume): string =>
      `${volume.node} ${volume.deployment} ${getCopyName(volume)}`;
    const prepare = async (volume: Volume): Promise<void> => {
      if (this.#contentByCopy.has(getKey(volume))) return;
      if (volume.isUsed) throw new Error('the volume is missing');
      this.#contentByCopy.set(getKey(volume), 0);
    };
    return {
      // One in four specifications stands for an image that declares a volume.
      listImageVolumes: async ({ content, unit: service }) =>
        content.length % 4 === 0 ? [{ service, path: '/var/lib' }] : [],
      prepare,
      receive: async ({ transfers }, index) => {
        const { source, generation } = transfers[index] ?? {};
        if (source === undefined || generation === undefined)
          throw new RangeError('no such volume');
        const key = getKey({ ...source, node, generation });
        this.#contentByCopy.set(key, 0);
        await prepare(source);
        const content = this.#contentByCopy.get(getKey(source)) ?? 0;
        await wait(copyDurationMaxMs * random.next());
        if (random.chance(0.15)) throw new Error('the disk is full');
        this.#contentByCopy.set(key, content);
        this.#env.coverage.increment('volume copied');
      },
      remove: async volume => {
        const { volumes } = new ServicesDraft(this.#env.checker.stateChecker.latest).view;
        if (volumes.list(volume.deployment).some(current => getKey(current) === getKey(volume)))
          this.#env.fail(`${node} deletes ${getKey(volume)}, which is the current copy`);
        this.#contentByCopy.delete(getKey(volume));
      },
    };
  }

  checkStart(node: NodeId, spec: InstanceSpec): void {
    // A paused agent may start an instance that has been reassigned. It never becomes healthy.
    const instance = this.#findInstance(spec);
    if (instance === undefined || isInactive(instance)) return;
    for (const { copy, volume } of listMounts(node, spec)) {
      const content = this.#contentByCopy.get(copy) ?? 0;
      const lastWrite = this.#lastWriteByVolume.get(volume) ?? 0;
      if (content === 0 && this.#resetDeployments.has(spec.deployment)) continue;
      if (content < lastWrite)
        this.#env.fail(
          `${spec.instance} starts on ${copy} with write ${content} instead of ${lastWrite}`,
        );
      if (lastWrite > 0) this.#env.coverage.increment('instance started on its data');
    }
  }

  /** Writes to the instance's volumes if the cluster routes clients to it. */
  write(node: NodeId, spec: InstanceSpec): void {
    if (spec.volumeCopies === undefined || this.#findInstance(spec)?.state !== 'healthy') return;
    this.#writeCount += 1;
    for (const { copy, volume } of listMounts(node, spec)) {
      this.#contentByCopy.set(copy, this.#writeCount);
      this.#lastWriteByVolume.set(volume, this.#writeCount);
    }
  }

  #findInstance({ instance: id, epoch }: InstanceSpec) {
    const instance = new ServicesDraft(this.#env.checker.stateChecker.latest).get(id);
    return instance?.epoch === epoch ? instance : undefined;
  }
}

const listMounts = (node: NodeId, { deployment, volumeCopies }: InstanceSpec) =>
  [...(volumeCopies?.values() ?? [])].map(name => ({
    copy: `${node} ${deployment} ${name}`,
    volume: `${deployment} ${name.replace(/\.g\d+$/, '')}`,
  }));
