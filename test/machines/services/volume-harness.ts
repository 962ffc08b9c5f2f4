import assert from 'node:assert/strict';
import { decodeUtf8, encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import type { Unit } from '../../../src/machines/services/unit.ts';
import type { Volume } from '../../../src/machines/services/volumes/volume.ts';
import { defaultUnit, ServicesHarness } from '../../fixtures/services-harness.ts';
import { findPlacementViolation } from '../../simulation/checkers/placement-checker.ts';

export const servers = ['n0', 'n1', 'n2'];
export const otherThan = (node: string | undefined): string => (node === 'n0' ? 'n1' : 'n0');
export const volumeMount = (source = 'data') => ({ kind: 'volume', source });

/** Builds a stop-first unit of one service. `spec` is added to its specification. */
export const createUnit = (
  name: string,
  mounts: readonly object[],
  spec: object = {},
  overrides: Partial<Unit> = {},
): Unit => ({
  ...{ ...defaultUnit, name, services: [name], order: 'stopFirst', startMaxMs: 600_000 },
  content: encodeUtf8(JSON.stringify({ services: [{ name, mounts }], ...spec })),
  ...overrides,
});

/** Plays the user and the agents of the deployment `shop` on three nodes. */
export class VolumeHarness extends ServicesHarness {
  constructor(level?: number) {
    super(level);
    this.renewNodes(servers);
  }

  /** Applies an operation, and returns its abort reason, if any. */
  attempt(operation: Operation): string | undefined {
    const result = this.transact({ success: [operation] });
    assert.equal(findPlacementViolation(this.state.states), undefined);
    return result.type === 'aborted' ? result.reason : undefined;
  }

  deployUnits(...units: readonly Unit[]): string | undefined {
    return this.attempt({
      op: 'services.deploy',
      name: 'shop',
      units,
      source: encodeUtf8(''),
      by: 'me',
    });
  }

  scale(service: string, replicas: number): string | undefined {
    return this.attempt({ op: 'services.scale', name: 'shop', service, replicas, by: 'me' });
  }

  move(unit: string, to: string, op: 'services.move' | 'services.moveEmpty' = 'services.move') {
    return this.attempt({ op, deployment: 'shop', instance: this.get(unit).id, to, by: 'me' });
  }

  get(unit: string): Instance {
    const instance = this.instances.find(other => other.unit === unit);
    assert.ok(instance, `${unit} has no instance`);
    return instance;
  }

  /** Formats the unit's first instance as `STATE on NODE` or `pending: REASON`. */
  describe(unit: string): string {
    const { state, node, message } = this.get(unit);
    return state === 'pending' ? `pending: ${decodeUtf8(message)}` : `${state} on ${node}`;
  }

  get volume(): Volume {
    const [volume] = this.services.volumes.values();
    assert.ok(volume, 'no volume is recorded');
    return volume;
  }

  claim({ id: instance, epoch, unit: service }: Instance, imagePaths: readonly string[] = []) {
    const imageVolumes = imagePaths.map(path => ({ service, path }));
    const [result] = this.do({
      op: 'services.claimVolumes',
      instance,
      epoch,
      imageVolumes,
    });
    assert.equal(result?.op, 'services.claimVolumes');
    return result;
  }

  end(unit: string, isSuccess: boolean): void {
    const { id: instance, epoch } = this.get(unit);
    const message = encodeUtf8(`exit code ${Number(!isSuccess)}`);
    this.attempt({
      op: 'services.report',
      instance,
      epoch,
      is: 'ended',
      isSuccess,
      addresses: [],
      message,
    });
  }

  /** Stops and starts instances as told, until nothing is left to do. */
  runAgents(imagePaths: readonly string[] = []): void {
    const findWork = () =>
      this.instances.find(({ state }) => ['starting', 'stopping'].includes(state));
    let stepCount = 0;
    for (let instance = findWork(); instance !== undefined; instance = findWork()) {
      stepCount += 1;
      assert.ok(stepCount < 100, 'instances keep starting and stopping');
      if (instance.state === 'starting' && this.services.tracksVolumes)
        assert.equal(this.claim(instance, imagePaths).refusal, undefined);
      this.report(instance.state === 'starting' ? 'healthy' : 'ended', '', 'shop', instance);
    }
  }

  /** Begins to copy, and returns the attempt. */
  beginCopy(): number {
    const node = this.services.moves.get('shop')?.to ?? 'n0';
    const [result] = this.do({ op: 'services.beginCopy', deployment: 'shop', node });
    assert.ok(result?.op === 'services.beginCopy' && result.move, 'no move is ready to copy');
    return result.move.attempt;
  }

  finishCopy(error?: string, attempt = this.beginCopy()): void {
    this.attempt({ op: 'services.finishCopy', deployment: 'shop', attempt, error });
  }

  /** Continues as a new cluster that is restored from a backup of the current state. */
  restoreBackup(): void {
    this.state = createRestoredState(this.state, 10 ** 12);
    this.open();
  }

  /** Lets the grace period pass without a heartbeat from `node`. */
  lose(node: string | undefined): void {
    for (let second = 0; second < 10; second += 1) {
      this.wallMs += 1000;
      this.renewNodes(servers.filter(name => name !== node));
    }
  }
}

export const db = createUnit('db', [volumeMount()]);
export const shared = { sharedVolumes: ['data'] };
export const dependsOn = (service: string, condition: string) => ({
  dependsOn: [{ service, condition }],
});

export function start(...units: readonly Unit[]) {
  const log = new VolumeHarness();
  log.deployUnits(...units);
  log.runAgents();
  const home = log.instances[0]?.node ?? '';
  return { log, home, away: otherThan(home) };
}

/** Returns a database whose volume is ready to be copied to `away`. */
export function startMove(unit = db) {
  const { log, home, away } = start(unit);
  const original = log.volume;
  log.move('db', away);
  log.runAgents();
  return { log, home, away, original };
}
