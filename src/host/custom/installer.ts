import { customLimits } from '../../machines/custom/limits.ts';
import { type CustomState, isActive } from '../../machines/custom/state.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { MigrationTrials } from './migration-trials.ts';
import type { SpeculativeState } from './speculative-state.ts';

type Plan = {
  readonly machine: string;
  readonly version: number;
  /** The stamp of the state that was migrated. Undefined for an initial state. */
  readonly fromStamp: number | undefined;
  readonly revision: number | undefined;
  readonly parts: readonly string[];
};

/**
 * Computes the first state of a version on the leader, and logs it as a patch. A slow migration can
 * cost the server its leadership, so it keeps the patch for its next term.
 */
export class Installer {
  readonly #trials: MigrationTrials;
  readonly #speculation: SpeculativeState;
  #plan: Plan | undefined;

  constructor(trials: MigrationTrials, speculation: SpeculativeState) {
    this.#trials = trials;
    this.#speculation = speculation;
  }

  /** Returns the next operation that activates the version, or undefined if there is none yet. */
  findNextStep(state: CustomState, machine: string, version: number): Operation | undefined {
    const record = state.records.get(machine);
    const active = isActive(record) ? record : undefined;
    if (this.#plan?.machine !== machine || this.#plan.version !== version) this.#plan = undefined;
    this.dropIfOutdated(state);
    if (this.#plan === undefined) {
      const patch = this.#trials.createPatch({ name: machine, version }, active);
      if (patch === undefined) return undefined;
      const parts = splitPatch(patch);
      this.#plan = {
        machine,
        version,
        fromStamp: active?.stamp,
        revision: active?.revision,
        parts,
      };
    }
    const { parts, fromStamp } = this.#plan;
    // Parts that an earlier leader staged can be from another run of the migration.
    const position = parts.slice(0, -1).findIndex((part, index) => state.staged[index] !== part);
    if (position >= 0) return { op: 'custom.stage', position, part: parts[position] };
    const toStamp = this.#speculation.createStamp(record);
    const patch = { stagedCount: parts.length - 1, lastPart: parts.at(-1) ?? '' };
    return { op: 'custom.install', machine, version, fromStamp, toStamp, ...patch };
  }

  /** Frees the patch once the machine has changed. */
  dropIfOutdated({ records }: CustomState): void {
    if (this.#plan === undefined) return;
    const { machine, version, revision } = this.#plan;
    const record = records.get(machine);
    const active = isActive(record) ? record : undefined;
    if (active?.revision !== revision || (record?.version ?? 0) >= version) this.#plan = undefined;
  }
}

/** A character takes at most three bytes in UTF-8. */
const partMaxLength = Math.floor(customLimits.migrationPartBytes / 3);

function splitPatch(patch: string): string[] {
  const parts: string[] = [];
  for (let start = 0; start < patch.length;) {
    const splitsPair = (patch.codePointAt(start + partMaxLength - 1) ?? 0) > 0xffff;
    const end = start + partMaxLength - (splitsPair ? 1 : 0);
    parts.push(patch.slice(start, end));
    start = end;
  }
  return parts;
}
