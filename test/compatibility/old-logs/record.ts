/* `node dist/test/compatibility/old-logs/record.js` records the log of `servedLevelMin`, before that rises. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { formatCallKey } from '../../../src/common/call-key.ts';
import { encode } from '../../../src/common/codec/codec.ts';
import { parseQuotaError } from '../../../src/common/errors/quota-error.ts';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import type { Entry } from '../../../src/consensus/state/types.ts';
import { getState, type QuotaUsage } from '../../../src/machines/contract/draft.ts';
import { bytesPerRecord } from '../../../src/machines/contract/idempotency-table.ts';
import { jobsSlot } from '../../../src/machines/jobs/state.ts';
import {
  type Command,
  type CommandItem,
  encodeAttributed,
  encodeCommand,
} from '../../../src/machines/runtime/command.ts';
import { addClaims } from '../../../src/machines/runtime/encoding/claims-envelope.ts';
import { usedBytes } from '../../../src/machines/runtime/quota/memory-usage.ts';
import { measureQuota } from '../../../src/machines/runtime/quota/quota-check.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import {
  requiredFeatureLevel,
  singleOperation,
  type Transaction,
  type TransactionResult,
} from '../../../src/machines/runtime/transaction.ts';
import { findJobTableMismatch } from '../../../src/simulation/checkers/job-table-checker.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { randomBullmqOperation } from '../../../src/simulation/models/bullmq/generators.ts';
import { randomImport } from '../../../src/simulation/models/etcd/generators.ts';
import { randomExtension } from '../../../src/simulation/models/jobs/extensions.ts';
import { randomStepOperation } from '../../../src/simulation/models/jobs/step-generators.ts';
import * as models from '../../../src/simulation/models/list.ts';
import type { GeneratorContext } from '../../../src/simulation/models/model.ts';
import { ModelLog, serializeResults } from '../../../src/simulation/models/model-log.ts';
import { createModelDraft } from '../../../src/simulation/models/model-transaction.ts';
import { token } from '../../machines/auth/secured-log.ts';
import ledger from '../ledger-machine.ts';
import { describeReplay, logCodec, type RecordedLog, toRecordedPath } from './replay.ts';

type Generate = (random: Random, context: GeneratorContext) => Operation;
type Mix = readonly [Generate, ...Generate[]];

const [anyAuth, etcd, jobs, schedules, journal, leases, keys, services] = [
  ...[models.authModel, models.etcdModel, models.jobsModel, models.schedulesModel],
  ...[models.journalModel, models.leasesModel, models.keysModel, models.servicesModel],
].map(({ operation }) => operation) as [
  Generate,
  Generate,
  Generate,
  Generate,
  Generate,
  Generate,
  Generate,
  Generate,
];

/** Leaves out the operations of servers, and those that could lock the administrator out. */
const auth: Generate = (random, context) => {
  const operation = anyAuth(random, context);
  const isOmitted = /auth\.(bootstrap|recover|record)|"(name|user)":"admin"/.test(
    JSON.stringify(operation),
  );
  return isOmitted ? auth(random, context) : operation;
};
const bootstrap: Operation = { op: 'auth.bootstrap', id: 'admin', hash: 'hash-admin' };

const keyMix: Mix = [keys, keys, leases, etcd, etcd, randomImport, journal, journal];
const jobMix: Mix = [jobs, jobs, jobs, jobs, randomExtension, randomStepOperation, schedules];
const stepMix: Mix = [jobs, randomStepOperation, randomStepOperation];
const bullmqMix: Mix = [randomBullmqOperation, randomBullmqOperation, randomBullmqOperation, jobs];
const wholeMix: Mix = [...keyMix, ...jobMix, randomBullmqOperation, services];
const abort: Operation = { op: 'keys.guard', lock: 'unheld', token: 1 };
const roomyBytes = 10_000_000;

/** Applies each entry to the machines and to the models, and throws if they differ. */
class Recorder {
  readonly log: RecordedLog[number][] = [];
  readonly #random: Random;
  readonly #state = createReplicatedState();
  readonly #model: ModelLog;
  #usage: QuotaUsage | undefined;
  /** What the quota refused in the last entry. The models do not estimate memory. */
  #refusal: TransactionResult | undefined;
  #term = 1;
  #wallMs = 1_700_000_000_000;
  #sequence = 0;

  constructor(seed: number) {
    this.#random = new Random(seed);
    this.#state.definitions = [ledger];
    this.#model = new ModelLog([ledger], {
      getUsage: () => this.#usage as QuotaUsage,
      listRefusals: (_, command) => {
        const [item] = command.type === 'transact' ? command.items : [];
        return new Map(item && this.#refusal ? [[item.transaction.success, this.#refusal]] : []);
      },
    });
    this.run({ type: 'openSession', nonce: '' });
  }

  run(command: Command, payload: Uint8Array = encodeCommand(command)): void {
    const recorded = { term: this.#term, wallMs: this.#wallMs, payload };
    const entry = { ...recorded, index: this.log.push(recorded), kind: 'command' } as const;

    this.#usage = measureQuota(this.#state);
    const applied = applyEntry(this.#state, entry);
    const result = applied[0]?.result;
    const isRefused = result?.type === 'aborted' && parseQuotaError(result.reason) !== undefined;
    this.#refusal = isRefused ? result : undefined;
    const modelled = command.type === 'setQuota' ? encodeCommand(tick()) : payload;
    const expected = this.#model.apply({ ...entry, payload: modelled } as unknown as Entry);
    // The model of the auth machine predicts the code of an error, but not its text.
    const isAuth = command.type === 'transact' && command.items[0]?.principal !== undefined;
    const describe = (items: typeof applied): string =>
      isAuth
        ? serializeResults(items).replace(/("reason":"\w+).*?","type"/, '$1","type"')
        : serializeResults(items);
    const place = `entry ${entry.index}: ${JSON.stringify(command).slice(0, 450)}`;
    assert.ok(
      describe(applied) === describe(expected.applied),
      `${place}\n${serializeResults(applied).slice(0, 450)}\n${serializeResults(expected.applied).slice(0, 450)}`,
    );
    const mismatch = findJobTableMismatch(getState(this.#state.states, jobsSlot), this.#draft);
    assert.ok(mismatch === undefined, `${place}\n${mismatch}`);
  }

  get #draft() {
    const draft = this.#model.at();
    assert.ok(draft !== undefined);
    return createModelDraft({ ...draft.at, level: this.#state.level }, draft);
  }

  /** Returns an operation that a leader admits at the current level. */
  #generate(mix: Mix, ttlMs: number): Operation {
    const { level } = this.#state;
    for (;;) {
      const value = `${this.log.length}.${this.#random.below(100)}`;
      const holder = `w${this.#random.below(3)}`;
      const context = { draft: this.#draft, holder, value, ttlMs, level };
      const operation = this.#random.pick(mix)(this.#random, context);
      // The quota shortens the key history, which the models do not know.
      if (this.#state.quotaBytes && /"revision":[1-9]/.test(JSON.stringify(operation))) continue;
      if (requiredFeatureLevel(singleOperation(operation)) <= level) return operation;
    }
  }

  #transact(transaction: Transaction, idempotency?: CommandItem['idempotency'], claim?: Operation) {
    this.#sequence += 1;
    const isAuth = transaction.success.some(({ op }) => op.startsWith('auth.'));
    const principal = isAuth ? token('admin') : undefined;
    const items = [{ sequence: this.#sequence, idempotency, transaction, principal }];
    const command = { type: 'transact', session: 1, ackedBelow: this.#sequence, items } as const;
    const payload = encodeAttributed(command);
    this.run(command, claim?.op === 'jobs.claim' ? addClaims(payload, claim.takers) : payload);
  }

  #passTime(ttlMs: number): void {
    const random = this.#random;
    this.#wallMs += random.pick([0, 0, 1, 10, ttlMs / 10, ttlMs, 3 * ttlMs]);
    if (!random.chance(0.04)) return;
    this.#term += 1;
    if (random.chance(0.3)) this.#wallMs -= 2 * ttlMs;
    if (random.chance(0.7)) return;
    this.run(tick());
    const fromMs = this.#wallMs;
    this.#wallMs += random.pick([-5000, 5000]);
    this.run({ type: 'setClock', fromMs, toMs: this.#wallMs });
  }

  write(count: number, mix: Mix, ttlMs = 100): void {
    const random = this.#random;
    for (let step = 0; step < count; step += 1) {
      this.#passTime(ttlMs);
      const success = Array.from({ length: random.pick([1, 1, 2, 3]) }, () =>
        this.#generate(mix, ttlMs),
      );
      if (random.chance(0.04)) success.push(abort);
      const mayClaim = mix.includes(jobs);
      const claim = mayClaim && random.chance(0.3) ? this.#generate([jobs], ttlMs) : undefined;
      this.#transact({ compare: [], success, failure: [] }, undefined, claim);
    }
  }

  /** Repeats writes under ordinary keys and under those of the SDK, until the table is full. */
  retry(count: number, mix: Mix): void {
    const random = this.#random;
    this.run(tick(12 * bytesPerRecord));
    const sent: [Transaction, CommandItem['idempotency']][] = [];
    for (let step = 1; step <= count; step += 1) {
      const slot = `${random.below(2)}`.repeat(36);
      const callKey = formatCallKey({ slot, sequence: step, stampMs: this.#wallMs });
      const key = random.chance(0.4) ? callKey : `key ${step}`;
      const repeated = random.chance(0.3) ? sent[random.below(sent.length)] : undefined;
      const request = repeated ?? [
        singleOperation(this.#generate(mix, 100)),
        { key, fingerprint: '' },
      ];
      sent.push(request);
      this.#transact(...request);
    }
  }

  /** Sends a group of appends twice under one key, and then a group that follows the repetition. */
  repeatGroup(): void {
    const group = (batchId: string, follows?: string): Transaction => ({
      compare: [],
      success: [
        { op: 'journal.append', batchId, count: 1, data: Buffer.from('[1]') },
        { op: 'journal.endGroup', follows },
      ],
      failure: [],
    });
    const idempotency = { key: 'group', fingerprint: '' };
    this.#transact(group('first'), idempotency);
    this.#transact(group('repeated'), idempotency);
    this.#transact(group('next', 'repeated'));
  }

  /** Writes while the memory in use is a multiple of the quota, around each limit of the job APIs. */
  writeAtQuota(count: number, mix: Mix): void {
    // The models see the usage only as of an entry's start, so it must not cross a limit meanwhile.
    for (const factor of [1.02, 1.3, 1.8, 2.2, 2.7, 3.2]) {
      for (let step = 0; step < count; step += 1) {
        // The estimate includes a share of the quota, so the first quota is far off.
        if (step < 3 || step % 10 === 0)
          this.run({ type: 'setQuota', quotaBytes: Math.ceil(usedBytes(this.#state) / factor) });
        if (this.#random.chance(0.1)) {
          this.#passTime(100);
          this.run(tick());
        }
        this.#transact(singleOperation(this.#generate(mix, 100)));
      }
      this.run({ type: 'setQuota', quotaBytes: roomyBytes });
      this.write(count / 5, [jobs, ...mix.filter(one => one === randomBullmqOperation)]);
    }
  }
}

const tick = (idempotencyMaxBytes?: number): Command => ({
  type: 'tick',
  idempotencyMaxBytes,
  operations: [],
});

function record(level: number): RecordedLog {
  const recorder = new Recorder(level);
  recorder.run({ type: 'raiseLevel', level });
  recorder.write(100, keyMix);
  recorder.repeatGroup();
  recorder.retry(50, [keys, journal, jobs, jobs]);
  recorder.write(300, [journal]);
  recorder.run({ type: 'tick', idempotencyMaxBytes: undefined, operations: [bootstrap] });
  recorder.write(40, [auth]);
  recorder.write(400, jobMix);
  recorder.write(100, stepMix);
  recorder.write(400, bullmqMix);
  recorder.writeAtQuota(30, [...jobMix, ...bullmqMix, ...bullmqMix, etcd]);
  recorder.write(600, [services], 1000);
  recorder.run({ type: 'raiseLevel', level: level + 1 });
  recorder.write(100, wholeMix);
  return recorder.log;
}

const log = record(servedLevelMin);
const write = (extension: 'gz' | 'txt', content: Buffer | string): void =>
  writeFileSync(toRecordedPath(servedLevelMin, extension), content, { flag: 'wx' });
write('gz', gzipSync(encode(logCodec, log), { level: 9 }));
write('txt', `${describeReplay(log).join('\n')}\n`);
