import { mebibyte } from '../../../common/types.ts';
import { createPatch } from '../../../machines/custom/create-patch.ts';
import type { ActiveMachine } from '../../../machines/custom/state.ts';
import type { TaskEnvironment } from '../code-task.ts';
import type { CopyChange } from './protocol.ts';

export type MirrorOptions = Pick<TaskEnvironment, 'runWithin'> & {
  getTerm(): number;
  /** Returns the stamp of the oldest state on which a call may still run, if there is one. */
  getOldestStamp(machine: string): number | undefined;
};

type Copy = {
  readonly record: ActiveMachine;
  /** The term in which the process computed the copy. Undefined if it was sent. */
  readonly term: number | undefined;
};

/** The copies of one machine by stamp, and the one from which the next patch starts. */
type Copies = { readonly byStamp: Map<number, Copy>; latest: ActiveMachine };

/** Beyond these limits, sending the whole state in parts blocks the server less than a patch. */
const patchMaxMs = 50;
const patchMaxBytes = mebibyte;

/**
 * Tracks which states the code process has, and collects the changes that it needs. On the leader,
 * the process has computed each state itself, so nothing is sent.
 */
export class StateMirror {
  readonly #options: MirrorOptions;
  readonly #machines = new Map<string, Copies>();
  #changes: CopyChange[] = [];

  constructor(options: MirrorOptions) {
    this.#options = options;
  }

  /** Gives the process this state, with a patch if needed. Returns false if it must be sent whole. */
  update(record: ActiveMachine): boolean {
    const { name, stamp, state } = record;
    const copies = this.#machines.get(name);
    if (copies === undefined) return false;
    if (this.#isCopyOf(copies.byStamp.get(stamp), record)) {
      copies.latest = record;
      return true;
    }
    let patch = null as string | null;
    this.#options.runWithin(patchMaxMs, () => {
      const json = createPatch(copies.latest.state, state, patchMaxBytes);
      patch = json === undefined ? '[]' : json;
    });
    if (patch === null) return false;
    this.#changes.push({ type: 'patch', name, stamp, fromStamp: copies.latest.stamp, patch });
    this.add(record, undefined);
    return true;
  }

  #isCopyOf(copy: Copy | undefined, { state, version }: ActiveMachine): boolean {
    if (copy?.record.state === state) return true;
    // A later leader can give the stamp of an uncommitted state to another one. So can a migration,
    // if the transaction was refused while it ran.
    return copy?.term === this.#options.getTerm() && copy.record.version === version;
  }

  /** Records that the process has this state. `term` is set if it has computed the state. */
  add(record: ActiveMachine, term: number | undefined): void {
    const byStamp = this.#machines.get(record.name)?.byStamp ?? new Map<number, Copy>();
    byStamp.set(record.stamp, { record, term });
    this.#machines.set(record.name, { byStamp, latest: record });
  }

  drop(name: string): void {
    const stamps = this.#machines.get(name)?.byStamp.keys() ?? [];
    for (const stamp of stamps) this.#changes.push({ type: 'drop', name, stamp });
    this.#machines.delete(name);
  }

  /** Returns the changes for the next request, which also drop the copies that no call needs. */
  takeChanges(used: readonly ActiveMachine[]): CopyChange[] {
    for (const [name, { byStamp, latest }] of this.#machines) {
      const oldestStamp =
        this.#options.getOldestStamp(name) ?? used.find(record => record.name === name)?.stamp;
      if (oldestStamp === undefined) {
        this.drop(name);
        continue;
      }
      // Stamps are added in ascending order, with rare exceptions that are dropped later.
      for (const stamp of byStamp.keys()) {
        if (stamp === latest.stamp) continue;
        if (stamp >= oldestStamp) break;
        byStamp.delete(stamp);
        this.#changes.push({ type: 'drop', name, stamp });
      }
    }
    return this.#changes.splice(0);
  }

  /** Call it when the process has ended. */
  clear(): void {
    this.#machines.clear();
    this.#changes = [];
  }
}
