import { describeStreams, formatAge, formatEntryCount } from '../api/journal/retention-text.ts';
import { endsInsideName, type RetentionRule, type TrimRequest } from '../api/journal/trim.ts';
import type { ClusterClient } from '../client/cluster-client.ts';
import { formatBytes } from '../common/format-bytes.ts';
import { startTimeLimit } from '../common/platform/time-limit.ts';
import { findLongest } from '../machines/journal/groups.ts';
import type { QueryFields, QueryResult } from '../machines/runtime/registry.ts';
import { findNextLimit, listRetention, type RetentionList } from './journal-retention.ts';

type Client = Pick<ClusterClient, 'query'>;
type TrimPlan = QueryResult<'journal.planTrim'>;

const linearizable = { consistency: 'lease' } as const;

/** Describes the entries that a trim or a change of rules would delete without naming them. */
export class JournalGuards {
  readonly #client: Client;
  readonly #timeLeftMs: () => number;

  constructor(client: Client, timeoutMs: number) {
    this.#client = client;
    this.#timeLeftMs = startTimeLimit(timeoutMs);
  }

  async checkTrim(request: TrimRequest, plan: TrimPlan): Promise<string[]> {
    const { stream, prefix } = request;
    if (stream !== undefined || !hasEntries(plan)) return [];
    return [
      prefix && (await this.#describeOtherNames(prefix, '; for one stream, name it as "stream"')),
      await this.#describeKeptEntries(request, plan.before),
    ].filter(loss => loss !== undefined);
  }

  async checkRule({ prefix, maxAgeMs, maxBytes }: RetentionRule): Promise<string[]> {
    const covered = await this.#planTrim({ prefix });
    if (!hasEntries(covered) && !endsInsideName(prefix)) return [];
    const list = await listRetention(this.#client, this.#timeLeftMs());
    const current = findLongest(list.rules, prefix);
    const isNew = current?.prefix !== prefix;
    const otherNames =
      isNew && endsInsideName(prefix)
        ? ((await this.#describeOtherNames(prefix)) ?? describeLaterNames(prefix))
        : undefined;
    // An application may set its rules at each start, while some entries are always about to expire.
    const isShorter = maxAgeMs < (current?.max_age_ms ?? Infinity);
    const isSmaller = maxBytes !== undefined && maxBytes < (current?.max_bytes ?? Infinity);
    const loss =
      (isShorter ? await this.#describeAge(prefix, maxAgeMs) : undefined) ??
      (isSmaller ? describeSize(list, prefix, covered, maxBytes) : undefined);
    return [otherNames, loss && `${loss} at once`].filter(text => text !== undefined);
  }

  async checkRuleRemoval(prefix: string): Promise<string[]> {
    if (!hasEntries(await this.#planTrim({ prefix }))) return [];
    const next = findNextLimit(await listRetention(this.#client, this.#timeLeftMs()), prefix);
    if (next === undefined) return [];
    const loss =
      next.excessBytes > 0
        ? `its size would trim up to ${formatBytes(next.excessBytes)}`
        : next.maxAgeMs && (await this.#describeAge(prefix, next.maxAgeMs));
    return loss ? [`${next.description}, and ${loss} at once`] : [];
  }

  /** A prefix is plain text, so `customers/17` also covers `customers/170`. */
  async #describeOtherNames(prefix: string, otherAdvice = ''): Promise<string | undefined> {
    if (!endsInsideName(prefix)) return undefined;
    const advice = `for only the streams below that name, write "${prefix}/"${otherAdvice}`;
    // The other names lie before and after those with a slash, which the character "0" follows.
    for (const start of ['', `${prefix}0`]) {
      const { streams } = await this.#query('journal.streams', { prefix, start, limit: 2 });
      const other = streams.find(({ name }) => !`${name}/`.startsWith(`${prefix}/`));
      if (other) return `"${prefix}" also covers other names, such as "${other.name}" (${advice})`;
    }
    return undefined;
  }

  /** A trim names the entries of a rule only if its prefix lies within that of a rule. */
  async #describeKeptEntries(
    { prefix = '', olderThanMs = 0 }: TrimRequest,
    before: number,
  ): Promise<string | undefined> {
    const { rules } = await listRetention(this.#client, this.#timeLeftMs());
    if (findLongest(rules, prefix) !== undefined) return undefined;
    for (const rule of rules) {
      const mayKeep = rule.prefix.startsWith(prefix) && rule.max_age_ms > olderThanMs;
      if (mayKeep && hasEntries(await this.#planTrim({ prefix: rule.prefix, before })))
        return `this trim also deletes entries that the rule for "${rule.prefix}" keeps for ${formatAge(rule.max_age_ms)} (to spare them, use a prefix that leaves them out)`;
    }
    return undefined;
  }

  /** Describes what an age would delete now, if anything. */
  async #describeAge(prefix: string, olderThanMs: number): Promise<string | undefined> {
    const due = await this.#planTrim({ prefix, olderThanMs });
    if (!hasEntries(due)) return undefined;
    const { streamCount = 0, consumers } = due;
    const unread = consumers.length > 0 ? ` (not yet processed by ${consumers.join(', ')})` : '';
    return `an age of ${formatAge(olderThanMs)} would trim ${formatEntryCount(due.entryCount, due.hasMore)} ${describeStreams(streamCount, prefix)}${unread}`;
  }

  #planTrim(range: Partial<QueryFields<'journal.planTrim'>>): Promise<TrimPlan> {
    const { stream, prefix, before, olderThanMs } = range;
    return this.#query('journal.planTrim', { stream, prefix, before, olderThanMs });
  }

  async #query<Name extends 'journal.planTrim' | 'journal.streams'>(
    name: Name,
    fields: QueryFields<Name>,
  ): Promise<QueryResult<Name>> {
    return (await this.#client.query(name, fields, linearizable, this.#timeLeftMs())).answer;
  }
}

/** A rule also applies to the streams that are created later. */
const describeLaterNames = (prefix: string): string =>
  `"${prefix}" will also cover other names, such as "${prefix}0" (for only the streams below that name, write "${prefix}/")`;

const hasEntries = ({ entryCount, hasMore }: TrimPlan): boolean => entryCount > 0 || hasMore;

/** The leader measures only groups and the largest prefixes. These bound any prefix within them. */
function describeSize(
  { rules, rest, largest, measuring }: RetentionList,
  prefix: string,
  covered: TrimPlan,
  maxBytes: number,
): string | undefined {
  const parts = [
    findLongest(rules, prefix) ?? { prefix: '', size_bytes: rest.size_bytes },
    ...largest.filter(part => part.prefix.endsWith('/') && prefix.startsWith(part.prefix)),
  ];
  const excessBytes = Math.min(...parts.map(part => part.size_bytes)) - maxBytes;
  if (!measuring && excessBytes <= 0) return undefined;
  const subject = `a size of ${formatBytes(maxBytes)} would trim`;
  return !measuring && parts.some(part => part.prefix === prefix)
    ? `${subject} up to ${formatBytes(excessBytes)} of the oldest entries`
    : `the size of "${prefix}" (${formatEntryCount(covered.entryCount, covered.hasMore)}) is not measured yet, and ${subject} any excess`;
}
