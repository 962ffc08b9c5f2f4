import type { CallEffect } from '../contract/call-effects.ts';
import type { MachineCommandContext, MachineDefinition } from '../contract/definition.ts';
import { Aborted } from '../contract/draft.ts';
import { createPatch } from './create-patch.ts';
import { customLimits } from './limits.ts';
import { requireDefinition } from './missing-code.ts';
import { runCommand } from './run.ts';
import { type ActiveMachine, isActive, type MachineRecord } from './state.ts';

export type MachineCall = {
  readonly machine: string;
  readonly command: string;
  readonly input: string | undefined;
  readonly minVersion: number | undefined;
};

/** The leader's view of the machines, which includes the effects that are not applied yet. */
export type Speculation = {
  readonly definitions: readonly MachineDefinition[];
  readonly context: MachineCommandContext;
  getRecord(machine: string): MachineRecord | undefined;
  /** Returns a stamp that no state of the machine has had, and no effect in flight has. */
  createStamp(record: MachineRecord): number;
  /** Called before the call at this position runs. */
  onCall(position: number): void;
};

/**
 * The commands of one transaction, run on the leader. It changes no shared data, so a time limit
 * may stop `run` at any point.
 */
export class TransactionRun {
  readonly effects: CallEffect[] = [];
  /** Whether a command has read `context.index`. */
  hasReadIndex = false;
  /** The machines that the commands have read, as the transaction found them. */
  readonly #before = new Map<string, ActiveMachine>();
  readonly #after = new Map<string, ActiveMachine>();
  readonly #calls: readonly MachineCall[];
  readonly #speculation: Speculation;
  #patchBytes = 0;
  #resultBytes = 0;

  constructor(calls: readonly MachineCall[], speculation: Speculation) {
    this.#calls = calls;
    this.#speculation = speculation;
  }

  /** The machines after the transaction, which leaves them unchanged if a command fails. */
  get after(): ReadonlyMap<string, ActiveMachine> {
    const isDone = this.effects[this.#calls.length - 1]?.type === 'done';
    return isDone ? this.#after : this.#before;
  }

  /** The approximate size of the effects. */
  get sizeBytes(): number {
    return this.#patchBytes + this.#resultBytes;
  }

  run(): void {
    for (const call of this.#calls) {
      const record = this.#findRecord(call);
      // The transaction aborts at this call, and needs no effect for that.
      if (record === undefined) return;
      this.#speculation.onCall(this.effects.length);
      const effect = this.#runCall(call, record);
      this.effects.push(effect);
      // Apply rejects results beyond this size, so later calls are not reached.
      if (effect.type === 'failed' || this.#resultBytes > customLimits.commandResultBytes) return;
    }
  }

  #findRecord({ machine, minVersion = 0 }: MachineCall): ActiveMachine | undefined {
    const record = this.#after.get(machine) ?? this.#speculation.getRecord(machine);
    if (!isActive(record) || record.version < minVersion) return undefined;
    if (!this.#before.has(machine)) this.#before.set(machine, record);
    return record;
  }

  #runCall({ machine, command, input }: MachineCall, record: ActiveMachine): CallEffect {
    const { definitions } = this.#speculation;
    const fromStamp = record.stamp;
    try {
      const definition = requireDefinition(definitions, record);
      const call = { name: command, input };
      const { state, result } = runCommand(definition, record.state, call, this.#createContext());
      const patch = this.#createPatch(record, state, command);
      const toStamp = patch === undefined ? fromStamp : this.#speculation.createStamp(record);
      this.#patchBytes += Buffer.byteLength(patch ?? '');
      this.#resultBytes += Buffer.byteLength(result ?? '');
      this.#after.set(machine, patch === undefined ? record : { ...record, state, stamp: toStamp });
      return { type: 'done', fromStamp, toStamp, patch, result };
    } catch (error) {
      if (!(error instanceof Aborted)) throw error;
      return { type: 'failed', fromStamp, reason: error.reason };
    }
  }

  #createContext(): MachineCommandContext {
    const { nowMs, wallMs, index } = this.#speculation.context;
    const readIndex = (): number => {
      this.hasReadIndex = true;
      return index;
    };
    return {
      nowMs,
      wallMs,
      get index() {
        return readIndex();
      },
      set index(value) {
        Object.defineProperty(this, 'index', { value, writable: true });
      },
    };
  }

  #createPatch(record: ActiveMachine, state: ActiveMachine['state'], command: string) {
    const patch = createPatch(record.state, state, customLimits.changeBytes - this.#patchBytes);
    if (patch !== null) return patch;
    throw new Aborted(
      `machineFailed changeTooLarge the command "${command}" of the state machine ` +
        `"${record.name}" changes too much: the limit is ${customLimits.changeBytes} bytes of ` +
        'JSON per transaction; split the work into several commands',
    );
  }
}
