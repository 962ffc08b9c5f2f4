import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { listVersions, type MachineDefinition } from '../../machines/contract/definition.ts';
import { Aborted } from '../../machines/contract/draft.ts';
import { createState } from '../../machines/custom/run.ts';
import type { ActiveMachine } from '../../machines/custom/state.ts';

/** A failed migration may succeed on a later state. Trying it blocks the server, so wait. */
const retryAfterMs = 10_000;

/** The outcome of running a migration without keeping its result. */
export type Trial = {
  readonly version: number;
  /** The revision of the state that was migrated. */
  readonly revision: number;
  readonly atMs: number;
  /** The error message, if the migration failed. */
  readonly failure: string | undefined;
};

/**
 * Tries migrations on this server's state. Every member must succeed before the leader logs a
 * migration, because members can have different code under the same version number.
 */
export class MigrationTrials {
  readonly #definitions: readonly MachineDefinition[];
  readonly #emit: (event: ClusterEvent) => void;
  readonly #trials = new Map<string, Trial>();

  constructor(definitions: readonly MachineDefinition[], emit: (event: ClusterEvent) => void) {
    this.#definitions = definitions;
    this.#emit = emit;
  }

  /** Returns the latest trial of the migration from the machine's active version. */
  get({ name, version }: ActiveMachine): Trial | undefined {
    const trial = this.#trials.get(name);
    return trial !== undefined && trial.version > version ? trial : undefined;
  }

  /** Tries the migration if it was never tried, or if it failed on an earlier state. */
  runIfDue(record: ActiveMachine, nowMs: number): void {
    const trial = this.get(record);
    const isRetryDue = trial?.failure !== undefined && nowMs - trial.atMs >= retryAfterMs;
    if (trial === undefined || isRetryDue) this.run(record, nowMs);
  }

  /** Returns whether the machine has a next version, and its current state can be migrated. */
  run(record: ActiveMachine, nowMs: number): boolean {
    const { name, revision } = record;
    const last = this.get(record);
    if (last?.revision === revision) return last.failure === undefined;
    const next = this.#definitions
      .flatMap(listVersions)
      .find(({ previous }) => previous?.name === name && previous.version === record.version);
    if (next === undefined) return false;
    const failure = findFailure(next, record);
    this.#save(name, { version: next.version, revision, atMs: nowMs, failure });
    return failure === undefined;
  }

  /** Marks the trial of the next version as failed, if there is one. */
  revoke(record: ActiveMachine): void {
    const trial = this.get(record);
    const failure = 'it passed a trial but then failed, so it is not deterministic';
    if (trial !== undefined) this.#save(record.name, { ...trial, failure });
  }

  #save(machine: string, trial: Trial): void {
    const { version, failure } = trial;
    const isNew = failure !== undefined && failure !== this.#trials.get(machine)?.failure;
    this.#trials.set(machine, trial);
    if (isNew) this.#emit({ type: 'migrationFailed', machine, version, why: failure });
  }
}

function findFailure(next: MachineDefinition, { state }: ActiveMachine): string | undefined {
  try {
    createState(next, state);
    return undefined;
  } catch (error) {
    if (!(error instanceof Aborted)) throw error;
    // Drop the `machineFailed` prefix and the error code.
    return error.reason.split(' ').slice(2).join(' ');
  }
}
