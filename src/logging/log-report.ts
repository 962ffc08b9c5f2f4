/* Summarizes server logs for `gossip-raft loganalyze`. */

import { stripVTControlCharacters } from 'node:util';

type MessageCount = readonly [kind: string, count: number];
const sortByCount = (counts: Iterable<MessageCount>): readonly MessageCount[] =>
  [...counts].sort(([, a], [, b]) => b - a);

/** Formats the shutdown line that `loganalyze` parses: `has sent heartbeat 120, pullEntries 7`. */
export const formatSentMessages = (countsByKind: Readonly<Record<string, number>>): string => {
  const kinds = sortByCount(Object.entries(countsByKind));
  return `has sent ${kinds.map(([kind, count]) => `${kind} ${count}`).join(', ') || 'nothing'}`;
};

type ServerReport = {
  readonly ports: string[];
  readonly termsLed: number[];
  readonly messages: Map<string, number>;
};

const textLinePattern = /^(?<timestamp>\S+) +\w+ +(?<name>\S+) {2}(?<message>.*)$/;
const listeningPattern = /^listens on (?:http:\/\/)?\S*:(\d+)(?:,|$)/;
const electionWonPattern = /^election won: leader of term (\d+)$/;
const sentMessagesPattern = /^has sent (.+)$/;

type LogLine = { readonly name: string; readonly message: string };

/** Parses a text or JSON log line. Returns undefined if the line is not recognized. */
function parseLine(line: string): LogLine | undefined {
  if (!line.startsWith('{')) return textLinePattern.exec(line)?.groups as LogLine | undefined;
  try {
    const { server: name, message } = JSON.parse(line);
    return typeof name === 'string' && typeof message === 'string' ? { name, message } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Reports each server's ports and terms as leader, and the total message counts. Returns undefined
 * if the input has no server log lines.
 */
export function buildLogReport(logs: string): string | undefined {
  const servers = new Map<string, ServerReport>();
  for (const text of stripVTControlCharacters(logs).split('\n')) {
    const line = parseLine(text.trim());
    if (line !== undefined) recordLine(servers, line);
  }
  if (servers.size === 0) return undefined;
  const sortedServers = [...servers].sort(([a], [b]) => a.localeCompare(b, 'en'));
  const names = sortedServers.map(([name]) => name);
  const ports = sortedServers.map(
    ([name, report]) => `${name} ${report.ports.join(' and ') || 'unknown'}`,
  );
  return [
    '========== Report ==========',
    `servers   ${names.length}: ${names.join(', ')}`,
    `ports     ${ports.join(', ')}`,
    ...sortedServers.map(([name, { termsLed }]) => `led       ${name} ${formatTermsLed(termsLed)}`),
    ...formatMessageCounts(sortedServers.map(([, { messages }]) => messages)),
    '',
  ].join('\n');
}

function recordLine(servers: Map<string, ServerReport>, { name, message }: LogLine): void {
  const emptyReport: ServerReport = { ports: [], termsLed: [], messages: new Map() };
  const report = servers.get(name) ?? emptyReport;
  servers.set(name, report);
  const [, port] = listeningPattern.exec(message) ?? [];
  if (port !== undefined && !report.ports.includes(port)) report.ports.push(port);
  const [, term] = electionWonPattern.exec(message) ?? [];
  if (term !== undefined) report.termsLed.push(Number(term));
  const [, counts = ''] = sentMessagesPattern.exec(message) ?? [];
  for (const [, kind = '', count] of counts.matchAll(/(\w+) (\d+)/g)) {
    report.messages.set(kind, (report.messages.get(kind) ?? 0) + Number(count));
  }
}

const formatTermsLed = (terms: readonly number[]): string => {
  if (terms.length === 0) return 'never';
  return terms.length === 1
    ? `once (term ${terms[0]})`
    : `${terms.length} times (terms ${terms.join(', ')})`;
};

/** Formats one line per message kind, most frequent first. */
function formatMessageCounts(counts: readonly ReadonlyMap<string, number>[]): readonly string[] {
  const totalsByKind = new Map<string, number>();
  for (const messages of counts) {
    for (const [kind, count] of messages)
      totalsByKind.set(kind, (totalsByKind.get(kind) ?? 0) + count);
  }
  if (totalsByKind.size === 0)
    return ['messages  unknown: counts are logged only on a clean shutdown'];
  return sortByCount(totalsByKind).map(([kind, count]) => `messages  ${kind} ${count}`);
}
