import assert from 'node:assert/strict';
import test from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import type { Entry } from '../../src/consensus/state/types.ts';
import { isAuthOperation } from '../../src/machines/auth/state.ts';
import { QueryRefused } from '../../src/machines/contract/machine.ts';
import { isAppend } from '../../src/machines/journal/appends.ts';
import { authorizeTransaction } from '../../src/machines/runtime/access/authorize.ts';
import { type Command, encodeCommand } from '../../src/machines/runtime/command.ts';
import { formatCommand } from '../../src/machines/runtime/encoding/command-text.ts';
import { collectMachineMetrics } from '../../src/machines/runtime/metrics.ts';
import {
  changesAfter,
  decodeChange,
  decodeQueryResult,
  encodeChange,
  encodeQueryResult,
  executeQuery,
  formatQuery,
} from '../../src/machines/runtime/query.ts';
import {
  type Condition,
  machines,
  type Operation,
  type QueryName,
  type WatchName,
} from '../../src/machines/runtime/registry.ts';
import { decodeResult, encodeResult } from '../../src/machines/runtime/result.ts';
import { operationCodec } from '../../src/machines/runtime/transaction.ts';
import { validateTransaction } from '../../src/server/validation/transaction.ts';
import { Random } from '../../src/simulation/core/random.ts';
import { sampleMachine } from '../../src/simulation/models/custom/sample-machine.ts';
import { ModelLog } from '../../src/simulation/models/model-log.ts';
import { models } from '../../src/simulation/models/models.ts';
import { forEachSeed } from '../common/codec/mutate-bytes.ts';
import { generateValue } from '../common/codec/random-reader.ts';
import { transactCommand } from '../fixtures/commands.ts';
import { distortWithin, pick, roundTrip } from './distort.ts';
import { followerContext } from './machine-harness.ts';
import { changes, conditions, type NamedCodec, operations, queries } from './runtime/generators.ts';
import { LogHarness } from './runtime/log-harness.ts';

/*
 * An exception during apply stops every replica. Operations are applied here even if admission
 * would reject them, because logs of earlier releases can contain them.
 */

const samplesByCodec = new Map<NamedCodec, object[]>();
/**
 * Returns a random value for a codec. Generating values is slow, so they are reused from a small
 * pool per codec.
 */
function generate(declared: NamedCodec, random: Random): object {
  const pool = samplesByCodec.get(declared) ?? [];
  samplesByCodec.set(declared, pool);
  const seed = random.below(2);
  pool[seed] ??= generateValue(declared.shape, seed) as object;
  return distortWithin(declared.shape, pool[seed], random) as object;
}

function unlessRefused(read: () => void): void {
  try {
    read();
  } catch (error) {
    if (!(error instanceof QueryRefused)) throw error;
  }
}

function checkQuery({ state }: LogHarness, name: QueryName, query: object): void {
  assert.notEqual(formatQuery(name, query as never), '');
  const [machine, rule = ''] = name.split('.');
  const isAnsweredByHost = !machines.find(candidate => candidate.name === machine)?.queries[rule]
    ?.execute;
  if (isAnsweredByHost) return;
  const view = { ...followerContext, ...state.clock, definitions: state.definitions };
  unlessRefused(() =>
    decodeQueryResult(
      name,
      encodeQueryResult(name, executeQuery(state.states, name, query as never, view)),
    ),
  );
}

function checkReads(log: LogHarness, random: Random): void {
  for (const query of queries) checkQuery(log, query.name as QueryName, generate(query, random));
  for (const declared of changes.filter(({ name }) => name.endsWith('.filter'))) {
    const name = declared.name.split('.')[0] as WatchName;
    // The host reads journal entries from disk.
    if (name === 'journal') continue;
    const filter = generate(declared, random) as never;
    const from = { cursor: random.below(5), maxBytes: 10_000 };
    unlessRefused(() => {
      for (const change of changesAfter(log.state.states, name, from, filter, followerContext)
        .changes) {
        decodeChange(name, encodeChange(name, change));
      }
    });
  }
  const metrics = collectMachineMetrics(log.state);
  log.restart();
  assert.deepEqual(collectMachineMetrics(log.state), metrics);
}

function apply(log: LogHarness, reference: ModelLog, command: Command): void {
  const payload = encodeCommand(command);
  for (const { result } of log.apply(payload)) decodeResult(encodeResult(result));
  assert.notEqual(formatCommand(command).length, 0);
  const { term, wallMs, state } = log;
  reference.apply({
    index: state.appliedIndex,
    term,
    wallMs,
    kind: 'command',
    payload,
  } as unknown as Entry);
}

const activation: Operation = {
  op: 'custom.activate',
  machine: sampleMachine.name,
  version: 1,
  fromRevision: undefined,
};

function toLoggable(operation: Operation): Operation {
  // Do not test extreme append counts: every release checked the count against the data, so no log
  // contains one.
  if (operation.op === 'journal.appendBatches')
    return { ...operation, batches: operation.batches.map(batch => ({ ...batch, count: 1 })) };
  if (isAppend(operation)) return { ...operation, count: 1 };
  // A server stops, by design, at the activation of code that it has not loaded.
  if (operation.op === 'custom.activate') return { ...operation, machine: 'ledger', version: 2 };
  // The leader logs only patches that its code has produced, so a random one must not take effect.
  if (operation.op === 'custom.install') return { ...operation, stagedCount: 1000 };
  return operation;
}

function runSeed(seed: number, appliedOperations: Set<string>): void {
  const random = new Random(seed);
  const log = new LogHarness();
  log.wallMs = Date.UTC(2030, 0);
  // The reference models generate operations that refer to existing keys, jobs and instances.
  const reference = new ModelLog([sampleMachine]);
  log.state.definitions = [sampleMachine];
  const model = models[seed % models.length] ?? assert.fail('no model');
  const modelOperations = operations.filter(({ name }) => name.startsWith(`${model.name}.`));
  apply(log, reference, { type: 'openSession', nonce: '' });
  apply(log, reference, { type: 'raiseLevel', level: supportedFeatureLevel });
  apply(log, reference, { type: 'tick', idempotencyMaxBytes: undefined, operations: [activation] });
  for (let sequence = 1; sequence <= 80; sequence += 1) {
    log.wallMs += random.pick([0, 1, 100, 3000]);
    const existing = {
      draft: reference.at() ?? assert.fail('no state'),
      holder: 'me',
      value: `${sequence}`,
      ttlMs: 1000,
    };
    const declared = pick(random.chance(0.7) ? modelOperations : operations, random);
    const drawn = random.chance(0.3)
      ? ({ ...generate(declared, random), op: declared.name } as Operation)
      : distortWithin(operationCodec, model.operation(random, existing), random);
    // A model may increment a counter that is already at its maximum.
    if (roundTrip(operationCodec, drawn) === undefined) continue;
    const operation = toLoggable(drawn);
    const condition = pick(conditions, random);
    const compare = [{ ...generate(condition, random), on: condition.name } as Condition];
    const transaction = { compare, success: [operation], failure: [operation] };
    assert.notEqual(validateTransaction(transaction), '');
    apply(log, reference, transactCommand({ session: 1, sequence }, transaction));
    // Auth operations from a client need credentials, so apply them as the leader, which needs
    // none.
    if (isAuthOperation(operation)) log.tick([operation]);
    authorizeTransaction(
      { states: log.state.states, level: log.state.level, wallMs: 0 },
      { kind: 'server', name: 'n0' },
      transaction,
    );
    appliedOperations.add(operation.op);
    const { name, query } = model.question(random, existing);
    checkQuery(log, name as QueryName, query);
    if (sequence % 20 === 0) checkReads(log, random);
  }
}

test('state machine operations with random and boundary values never throw during apply, and their results and snapshots can be encoded', t => {
  const appliedOperations = new Set<string>();
  forEachSeed(6 * models.length, seed => runSeed(seed, appliedOperations));
  t.deepEqual(
    operations.map(({ name }) => name).filter(name => !appliedOperations.has(name)),
    [],
  );
});
