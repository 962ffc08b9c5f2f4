import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { Entry, LogIndex, NodeId, Term } from '../../../src/consensus/state/types.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { TextMirror } from '../../../src/server/mirrors/text-mirror.ts';
import { incrementKey, putKey, transactCommand, txn } from '../../fixtures/commands.ts';

const add = (sequence: number, key: string): Command =>
  transactCommand({ session: 1, sequence, ackedBelow: 0 }, txn(incrementKey(key)));
const setText = transactCommand({ session: 1, sequence: 2, ackedBelow: 0 }, txn(putKey('t', 'x')));

/** Three requests batched in one entry. */
const batchedCommand: Command = {
  type: 'transact',
  session: 1,
  ackedBelow: 0,
  items: [incrementKey('n'), incrementKey('t'), putKey('u', 'x')].map((operation, offset) => ({
    sequence: 4 + offset,
    idempotency: undefined,
    transaction: txn(operation),
  })),
};

test('the text log (logs.txt) prefixes duplicate requests with REPEATED, aborted ones with REFUSED, and each request after the first in a log entry with "&"', t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const mirror = new TextMirror({
    self: 'n0' as NodeId,
    root,
    readMetadata: () => ({ term: 1 as Term, commitIndex: 0 as LogIndex, vote: undefined }),
    lineCount: 0,
    isNew: true,
    onPreserved: () => t.fail('there is no old log to preserve'),
    onFailure: error => t.fail(error.message),
  });
  const state = createReplicatedState();
  const payloads = [
    encodeCommand({ type: 'openSession', nonce: 'n' }),
    encodeCommand(add(1, 'n')),
    encodeCommand(add(1, 'n')),
    encodeCommand(setText),
    encodeCommand(add(3, 't')),
    encodeCommand(batchedCommand),
  ];
  for (const [offset, payload] of payloads.entries()) {
    const stamp = { index: offset + 1, term: 1, wallMs: 1 };
    const entry = { ...stamp, kind: 'command', payload } as unknown as Entry;
    mirror.applied(entry, applyEntry(state, entry), false);
  }
  mirror.close();
  const lines = readFileSync(join(root, 'logs_node_0', 'logs.txt'), 'utf8').split('\n');
  t.deepEqual(lines, [
    'SESSION 1',
    'INCR n 1 1',
    'REPEATED INCR n 1 1',
    'SET t x 1',
    'REFUSED INCR t 1 1',
    'INCR n 1 1',
    '& REFUSED INCR t 1 1',
    '& SET u x 1',
    '',
  ]);
});

test('TextMirror.close calls onFailure once and does not throw when its output directory has been deleted', t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  const failures: string[] = [];
  const mirror = new TextMirror({
    self: 'n0' as NodeId,
    root,
    readMetadata: () => ({ term: 1 as Term, commitIndex: 0 as LogIndex, vote: undefined }),
    lineCount: 0,
    isNew: true,
    onPreserved: () => t.fail('there is no old log to preserve'),
    onFailure: ({ message }) => failures.push(message),
  });
  mirror.skippedTo(7, 1);
  rmSync(root, { recursive: true });
  mirror.close();
  mirror.close();
  t.is(failures.length, 1);
  t.regex(failures[0] ?? '', /ENOENT/);
});

test('servers whose IDs contain the same number (rome1, oslo1) write their text logs to separate directories', t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const servers = ['rome1', 'oslo1', 'n2'];
  for (const self of servers) {
    const mirror = new TextMirror({
      ...{ self: self as NodeId, root, servers, lineCount: 0, isNew: true },
      readMetadata: () => ({ term: 1 as Term, commitIndex: 0 as LogIndex, vote: undefined }),
      onPreserved: () => t.fail('there is no old log to preserve'),
      onFailure: error => t.fail(error.message),
    });
    mirror.close();
  }
  t.deepEqual(readdirSync(root).sort(), ['logs_node_1', 'logs_node_2', 'logs_node_oslo1']);
});
