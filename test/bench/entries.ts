import { randomUUID } from 'node:crypto';
import {
  decodeCommand,
  encodeCommand,
  encodeRequest,
  encodeTransact,
  type TransactRequest,
} from '../../src/machines/runtime/command.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { applyEntry, createReplicatedState } from '../../src/machines/runtime/replicated-state.ts';
import { decodeResult, encodeResult, type Result } from '../../src/machines/runtime/result.ts';
import { putKey } from '../fixtures/commands.ts';
import { formatMedian, measureCpuUs, measureRounds, print } from './measure.ts';

/*
 * Measures the CPU cost of a write: encoding the entry at the gateway, decoding and applying it on
 * a server, and encoding and decoding the result.
 */

const valueBytes = 256;
const keyCount = 10_000;
const data = Buffer.from(JSON.stringify([{ text: 'x'.repeat(243) }]));

const append = (): Operation => ({ op: 'journal.append', batchId: randomUUID(), count: 1, data });
const write = (number: number): Operation =>
  putKey(
    `key/${String((number * 7919) % keyCount).padStart(8, '0')}`,
    String(number).padEnd(valueBytes, 'v'),
  );

type Workload = {
  readonly what: string;
  readonly operations: (number: number) => readonly Operation[];
  /** Transactions per log entry. */
  readonly callers: number;
  /** Transactions per measurement round. */
  readonly count: number;
};

const put = { what: 'journal append', operations: () => [append()], count: 32_000 };
const keyWrite = {
  what: 'key write',
  operations: (number: number) => [write(number)],
  count: 16_000,
};
const largeTransaction = {
  what: 'transaction of 100 writes',
  operations: (number: number) =>
    Array.from({ length: 100 }, (_, offset) => write(100 * number + offset)),
  count: 200,
};
const workloads: readonly Workload[] = [
  { ...put, callers: 1 },
  { ...put, callers: 64 },
  { ...keyWrite, callers: 1 },
  { ...keyWrite, callers: 64 },
  { ...largeTransaction, callers: 1 },
];

export function measureEntries(): void {
  print('us of CPU per transaction', 'median (range)');
  for (const workload of workloads) {
    const { encode, apply, decode, answer } = measureRounds(createRound(workload));
    const label = `${workload.what}, ${workload.callers} per entry`;
    print(label, `encode ${formatMedian(encode)}, apply ${formatMedian(apply)}`);
    print('', `of which decode ${formatMedian(decode)}; result codec ${formatMedian(answer)}`);
  }
}

type Costs = Readonly<Record<'encode' | 'apply' | 'decode' | 'answer', number>>;

/**
 * Returns a function that runs one measurement round. All rounds use the same replicated state, so
 * its histories reach their size limits as on a long-running server.
 */
function createRound({ operations, callers, count }: Workload): () => Costs {
  const state = createReplicatedState();
  const applyPayload = (payload: Uint8Array): readonly Result[] => {
    const index = state.appliedIndex + 1;
    const entry = { index, term: 1, wallMs: 1, kind: 'command', payload } as const;
    return applyEntry(state, entry).map(({ result }) => result);
  };
  applyPayload(encodeCommand({ type: 'openSession', nonce: '' }));
  let sequence = 0;
  const buildEntry = (requests: readonly TransactRequest[]): Uint8Array => {
    const ackedBelow = sequence + 1;
    const items = requests.map(request => {
      sequence += 1;
      return { sequence, request: encodeRequest(request) };
    });
    return encodeTransact({ session: 1, ackedBelow }, items);
  };
  return () => {
    const entries = Array.from({ length: count / callers }, (_, entry) =>
      Array.from({ length: callers }, (_, caller) => ({
        idempotency: undefined,
        transaction: { compare: [], success: operations(entry * callers + caller), failure: [] },
      })),
    );
    let payloads: Uint8Array[] = [];
    let lastResults: readonly Result[] = [];
    const costs = {
      encode: measureCpuUs(() => {
        payloads = entries.map(buildEntry);
      }),
      decode: measureCpuUs(() => payloads.forEach(decodeCommand)),
      apply: measureCpuUs(() => {
        for (const payload of payloads) lastResults = applyPayload(payload);
      }),
      answer: measureCpuUs(() => {
        for (let iteration = 0; iteration < count / callers; iteration += 1) {
          for (const result of lastResults) decodeResult(encodeResult(result));
        }
      }),
    };
    const { encode, decode, apply, answer } = costs;
    const perTransaction = (sum: number): number => sum / count;
    return {
      encode: perTransaction(encode),
      decode: perTransaction(decode),
      apply: perTransaction(apply),
      answer: perTransaction(answer),
    };
  };
}
