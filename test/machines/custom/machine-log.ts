import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { MachineDefinition } from '../../../src/machines/contract/definition.ts';
import { customState, type MachineRecord } from '../../../src/machines/custom/state.ts';
import { stringifyValue } from '../../../src/machines/custom/stored-value.ts';
import { executeQuery } from '../../../src/machines/runtime/query.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { followerContext } from '../machine-harness.ts';
import { LogHarness } from '../runtime/log-harness.ts';

export const call = (command: string, input?: unknown, minVersion?: number): Operation => ({
  op: 'custom.call',
  machine: 'test',
  command,
  input: JSON.stringify(input),
  minVersion,
});

export const activate = (version: number, fromRevision?: number): Operation => ({
  op: 'custom.activate',
  machine: 'test',
  version,
  fromRevision,
});

/** Creates version 1 of the machine `test`, unless `fields` says otherwise. */
export const define = (fields: Partial<MachineDefinition>): MachineDefinition => ({
  name: 'test',
  version: 1,
  initial: {},
  commands: {},
  queries: {},
  ...fields,
});

/** A replica that has loaded the machine `test`. */
export class MachineLog extends LogHarness {
  constructor(definition: MachineDefinition | undefined, { isActive = true } = {}) {
    super();
    this.state.definitions = definition === undefined ? [] : [definition];
    this.run({ type: 'raiseLevel', level: featureLevels.customMachines });
    this.open();
    if (isActive) this.tick([activate(1)]);
  }

  get record(): MachineRecord | undefined {
    return customState(this.state.states).records.get('test');
  }

  get json(): string | undefined {
    const { state } = this.record ?? {};
    return state && stringifyValue(state, Number.POSITIVE_INFINITY);
  }

  /** Returns the result as JSON text, or the reason of the abort. */
  attempt(...success: Operation[]): string | undefined {
    const result = this.transact({ success });
    if (result.type === 'aborted') return result.reason;
    const [answer] = result.type === 'done' ? result.answers : [];
    return answer?.op === 'custom.call' ? answer.result : assert.fail(JSON.stringify(result));
  }

  /** Returns the result as JSON text, or the failure. */
  query(query: string): string | undefined {
    const fields = { machine: 'test', query, input: undefined, minVersion: undefined };
    const view = { ...followerContext, definitions: this.state.definitions };
    const { result, failure } = executeQuery(this.state.states, 'custom.read', fields, view);
    return failure ?? result;
  }

  checkpoint(): number | undefined {
    this.tick([{ op: 'custom.checkpoint', machine: 'test' }]);
    return this.record?.checkpoint.hash;
  }
}
