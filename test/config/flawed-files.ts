import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadConfiguration } from '../../src/config/load-configuration.ts';

const n0 = '"n0": {"host": "localhost", "port": 17051}';
const n1 = '"n1": {"host": "localhost", "port": 17052}';
const n2 = '"n2": {"host": "127.0.0.1", "port": 17051}';

export type FlawedFile = {
  readonly title: string;
  readonly text: string | Buffer;
  /** The expected error, or the expected warning if `isAccepted` is set. */
  readonly expected: RegExp;
  readonly isAccepted?: true;
};

/** Configuration files with common mistakes, and the message expected for each. */
export const flawedFiles: readonly FlawedFile[] = [
  {
    title: 'a duplicate server',
    text: `{"nodes": {\n  ${n0},\n  ${n0}\n}}`,
    expected: /line 3, column 3: the field nodes\.n0: duplicate key/,
  },
  {
    title: 'a duplicate field',
    text: `{"nodes": {${n0}},\n"nodes": {${n1}}}`,
    expected: /line 2, column 1: the field nodes: duplicate key/,
  },
  {
    title: 'one port on both localhost and 127.0.0.1',
    text: `{"nodes": {\n  ${n0},\n  ${n2}\n}}`,
    expected:
      /line 3, column 31: the field nodes\.n2\.port: 127\.0\.0\.1:17051 is already used by n0/,
  },
  {
    title: 'a cost limit that would refuse fenced writes',
    text: `{"nodes": {${n0}}, "limits": {"transactionMaxCost": 1}}`,
    expected: /limits\.transactionMaxCost: expected at least 2000, or omit the field/,
  },
  {
    title: 'a quoted number in timing',
    text: `{"nodes": {${n0}},\n"timing": {"electionMs": "1500"}}`,
    expected: /line 2, column 12: the field timing\.electionMs: expected .*milliseconds/,
  },
  {
    title: 'a missing comma',
    text: `{"nodes": {\n  ${n0}\n  ${n1}\n}}`,
    expected: /is not JSON \(line 3, column 3: comma expected\)/,
  },
  {
    title: 'a comment',
    text: `{"nodes": {${n0}}} // three`,
    expected: /is not JSON \(line 1, column \d+: invalid comment token\)/,
  },
  {
    title: 'an empty file',
    text: '',
    expected: /is not JSON \(line 1, column 1: value expected\)/,
  },
  {
    title: 'excessive nesting',
    text: '['.repeat(500_000),
    expected: /is not JSON \(line 1, column 1: /,
  },
  {
    title: 'UTF-16 without a byte order mark',
    text: Buffer.from('{}', 'utf16le'),
    expected: /line 1 of .*c\.json is .*UTF-16 without a byte order mark; save it as UTF-8/,
  },
  {
    title: 'Latin-1',
    text: Buffer.from(`{"nodes": {${n0}},\n"dataDirectory": "données"}`, 'latin1'),
    expected: /line 2 of .*c\.json is not valid UTF-8; save it as UTF-8/,
  },
  {
    title: 'a misspelled field',
    text: `{"nodes": {\n${n0}},\n "timng": 1}`,
    expected: /line 3, column 2: the document: unknown field "timng"/,
  },
  {
    title: 'an out-of-range port',
    text: `{"nodes": {\n${n0.replace('17051', '0')}}}`,
    expected: /line 2, column 29: the field nodes\.n0\.port: expected a port/,
  },
  {
    title: 'a two-server cluster',
    text: `{\n  "nodes": {${n0}, ${n1}}}`,
    expected: /line 2, column 3: a cluster of 2 servers needs both for a quorum/,
    isAccepted: true,
  },
  {
    title: 'a wrong num_nodes',
    text: `{"num_nodes": 5, "nodes": {${n0}}}`,
    expected: /line 1, column 2: num_nodes is 5, but nodes lists 1 server; using nodes/,
    isAccepted: true,
  },
];

/** Loads the file. Returns undefined if it gives the expected message, otherwise the mismatch. */
export function checkFlawedFile({
  title,
  text,
  expected,
  isAccepted,
}: FlawedFile): string | undefined {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-config-'));
  const path = join(folder, 'c.json');
  try {
    writeFileSync(path, text);
    const actual = collectMessages(path);
    const isRight =
      actual.isAccepted === (isAccepted ?? false) && actual.messages.some(s => expected.test(s));
    return isRight ? undefined : `${title}: ${actual.messages.join('; ') || 'no message'}`;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function collectMessages(path: string): { isAccepted: boolean; messages: readonly string[] } {
  try {
    return { isAccepted: true, messages: loadConfiguration(path).warnings };
  } catch (error) {
    const { name, message } = error as Error;
    return { isAccepted: false, messages: name === 'StartupError' ? [message] : [] };
  }
}
