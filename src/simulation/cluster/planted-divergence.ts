import type { NodeId } from '../../consensus/state/types.ts';
import { captureState, StateBuilder } from '../../machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { openSession } from '../../machines/runtime/retries/sessions.ts';
import { assertInvariant } from '../core/failure.ts';
import type { SimulatedDisk, SimulatedSnapshot } from './disk.ts';
import type { Environment } from './environment.ts';

/**
 * The planted fault is a session that no client has opened. It changes the state hash and reaches
 * snapshots, but no response, so all other checks apply to a diverged server too.
 */
const plantedSessionId = 2 ** 40;

const isDamaged = ({ sessions }: ReplicatedState): boolean => sessions.byId.has(plantedSessionId);

function loadSnapshot({ records }: SimulatedSnapshot): ReplicatedState {
  const builder = new StateBuilder();
  for (const record of records) builder.add(record);
  return builder.finish();
}

/** What the checks need to see of a running server. */
type Observation = {
  readonly state: ReplicatedState;
  readonly verdict: { readonly type: string; readonly index?: number };
  readonly role: string;
  /** The index after which the log on disk starts. */
  readonly durableBaseIndex: number;
};

/** Damages the state of one server, and checks rules 12, 13 and 15 of the protocol on it. */
export class PlantedDivergence {
  readonly #id: NodeId;
  readonly #disk: SimulatedDisk;
  readonly #env: Environment;
  readonly #damageBySnapshot = new WeakMap<SimulatedSnapshot, boolean>();
  #wasPlanted = false;
  /** How many more installed snapshots are damaged, as by a lasting cause. */
  #relapseCount = 0;
  /** Where the server has found that it differs. Unlike its own mark, this cannot be lost. */
  #knownAtIndex: number | undefined;

  constructor(id: NodeId, disk: SimulatedDisk, env: Environment) {
    this.#id = id;
    this.#disk = disk;
    this.#env = env;
  }

  /** Whether the server has damage in `state` or on disk, or has not finished its repair. */
  isPresent(state: ReplicatedState | undefined): boolean {
    if (!this.#wasPlanted) return false;
    return (
      this.#disk.divergence !== undefined ||
      (state !== undefined && isDamaged(state)) ||
      this.isInSnapshot()
    );
  }

  isInSnapshot(): boolean {
    const { snapshot } = this.#disk;
    return this.#wasPlanted && snapshot !== undefined && this.#isDamagedSnapshot(snapshot);
  }

  plantInMemory(state: ReplicatedState, relapseCount: number): void {
    this.#wasPlanted = true;
    this.#relapseCount = relapseCount;
    this.#env.checker.hashes.expectDivergence(this.#id);
    openSession(state.sessions, plantedSessionId);
  }

  /** Does nothing without a snapshot. The server must be stopped. */
  plantInSnapshot(): void {
    const { snapshot } = this.#disk;
    if (snapshot === undefined) return;
    const state = loadSnapshot(snapshot);
    this.plantInMemory(state, 0);
    this.#disk.save(snapshot.position, captureState(state));
    this.#env.coverage.increment('divergence planted in a snapshot');
  }

  onSnapshotInstalled(state: ReplicatedState): void {
    if (this.#relapseCount > 0 && this.#knownAtIndex !== undefined)
      this.plantInMemory(state, this.#relapseCount - 1);
  }

  /** Call it after each step of the server that no crash has interrupted. */
  checkStep({ state, verdict, role, durableBaseIndex }: Observation): void {
    if (verdict.type === 'diverged') this.#knownAtIndex ??= verdict.index;
    if (this.#knownAtIndex === undefined) return;
    if (this.#disk.divergence !== undefined) {
      assertInvariant(role === 'follower', `rule 12: ${this.#id} is diverged, but a ${role}`);
      return;
    }
    assertInvariant(
      !this.isPresent(state) && durableBaseIndex >= this.#knownAtIndex,
      `rule 15: ${this.#id} is not marked as diverged, but still has its wrong state or old log`,
    );
    this.#knownAtIndex = undefined;
    this.#relapseCount = 0;
  }

  /** Call it when the server has used its state to respond to a client or a peer. */
  checkServed(what: string): void {
    if (this.#knownAtIndex === undefined) return;
    this.#env.fail(`rule 13: ${this.#id} served ${what} although it knows that it is diverged`);
  }

  #isDamagedSnapshot(snapshot: SimulatedSnapshot): boolean {
    const result = this.#damageBySnapshot.get(snapshot) ?? isDamaged(loadSnapshot(snapshot));
    this.#damageBySnapshot.set(snapshot, result);
    return result;
  }
}
