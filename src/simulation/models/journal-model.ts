import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { JournalFilter } from '../../common/journal-filter.ts';
import { isAppend } from '../../machines/journal/appends.ts';
import type { RetentionRule } from '../../machines/journal/retention-state.ts';
import type { Consumer } from '../../machines/journal/state.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Result } from '../../machines/runtime/result.ts';
import { Random } from '../core/random.ts';
import type { MachineModel } from './model.ts';
import type { ModelDraft } from './model-draft.ts';
import { ModelAborted } from './model-draft.ts';

type BatchData = {
  readonly batchId: string;
  readonly first: number;
  readonly last: number;
  readonly term: number;
  readonly index: number;
  /** The log index at which a repeated group gave the batch this further ID. */
  readonly namedAt?: number;
};
export type ModelJournalEntry = {
  readonly seq: number;
  readonly wallMs: number;
  readonly stream: string | undefined;
  readonly trace?: string | undefined;
  readonly text: string;
};
type StreamData = { readonly name: string; readonly first: number; readonly last: number };
type ModelTrim = {
  readonly name: string;
  readonly isPrefix: boolean;
  readonly before: number;
  /** For the trim of a group, the prefixes of the rules within it. */
  readonly except?: readonly string[];
};

type JournalData = {
  readonly streams: readonly StreamData[];
  /** Every trim of streams so far. */
  readonly trims: readonly ModelTrim[];
  readonly rules: readonly RetentionRule[];
  readonly ruleVersion: number;
  readonly consumers: readonly Consumer[];
  /** Consumers that a trim has made miss entries. Only the generator of operations uses them. */
  readonly missed: readonly string[];
  /** The entries before this one have been trimmed. */
  readonly firstSeq: number;
  readonly lastSeq: number;
  /**
   * Journal batches by ID. All versions of the state share this map, so readers must ignore batches
   * beyond `lastSeq`.
   */
  readonly batches: Map<string, BatchData>;
  /** The batches appended by the current transaction. */
  readonly appendedBatches: readonly {
    readonly batch: BatchData;
    readonly entries: readonly ModelJournalEntry[];
  }[];
};

const appendsPerTrim = 20;
const streamNames = ['a', 'a/1', 'a/2', 'b'] as const;

export const getJournalData = (draft: ModelDraft): JournalData => draft.get('journal');

function findBatch(draft: ModelDraft, batchId: string): Omit<BatchData, 'batchId'> | undefined {
  const { batches, lastSeq } = getJournalData(draft);
  const batch = batches.get(batchId);
  if (batch === undefined) return undefined;
  const { batchId: _, namedAt = 0, ...range } = batch;
  return range.last > lastSeq || namedAt > draft.at.index ? undefined : range;
}

/** Gives a stored batch the ID of a group that repeats it, if that group is in order. */
export function repeatGroup(
  draft: ModelDraft,
  operations: readonly Operation[],
  replay: Result,
): void {
  const [[first], end] = [operations, operations.at(-1)];
  if (first === undefined || !('batchId' in first) || end?.op !== 'journal.endGroup') return;
  if (replay.type !== 'remembered' || replay.result.type !== 'done') return;
  const [stored] = replay.result.answers;
  const original = stored && 'batchId' in stored && findBatch(draft, stored.batchId);
  const isEarly = end.follows !== undefined && findBatch(draft, end.follows) === undefined;
  if (!original || isEarly || findBatch(draft, first.batchId) !== undefined) return;
  const { batchId } = first;
  getJournalData(draft).batches.set(batchId, { ...original, batchId, namedAt: draft.at.index });
}

/** The reference model of the journal. Batches are contiguous and follow log order. */
export const journalModel: MachineModel<'journal'> = {
  name: 'journal',
  create: (): JournalData => ({
    firstSeq: 1,
    lastSeq: 0,
    batches: new Map(),
    appendedBatches: [],
    streams: [],
    trims: [],
    rules: [],
    ruleVersion: 0,
    missed: [],
    consumers: [],
  }),
  operations: {
    'journal.append': (draft, batch) => append(draft, batch, undefined),
    'journal.appendToStream': (draft, batch) => appendToStream(draft, batch, batch.stream),
    'journal.appendTraced': (draft, batch) =>
      batch.stream === undefined
        ? append(draft, batch, undefined)
        : appendToStream(draft, batch, batch.stream),
    'journal.endGroup': (draft, { follows }) => {
      draft.require(
        follows === undefined || findBatch(draft, follows) !== undefined,
        `batchMissing ${follows}`,
      );
      return {};
    },
    'journal.forgetStreams': (draft, { before }) => forgetStreams(draft, before),
    'journal.expire': (draft, { before }) => forgetStreams(draft, before),
    'journal.redate': () => ({}),
    'journal.markQuiet': () => ({}),
    'journal.trimStreams': (draft, trim) => {
      const { lastSeq } = getJournalData(draft);
      draft.require(trim.before <= lastSeq + 1, `futureEntry ${lastSeq + 1}`);
      return addTrim(draft, trim);
    },
    'journal.trimGroup': (draft, { group, before, ruleVersion, unread }) => {
      const data = getJournalData(draft);
      if (ruleVersion !== data.ruleVersion || before > data.lastSeq + 1) return {};
      const missed = data.consumers
        .filter(({ name, next }) =>
          unread.some(item => item.name === name && next > 0 && next <= item.last),
        )
        .map(({ name }) => name);
      draft.change<JournalData>('journal', { missed: [...new Set([...data.missed, ...missed])] });
      const except = data.rules
        .map(({ prefix }) => prefix)
        .filter(prefix => prefix !== group && prefix.startsWith(group));
      return addTrim(draft, { name: group, isPrefix: true, before, except });
    },
    'journal.setRule': replaceRule,
    'journal.setSizedRule': replaceRule,
    'journal.acceptLoss': (draft, { name }) => {
      addConsumer(draft, takeConsumer(draft, name));
      return clearMissed(draft, name);
    },
    'journal.openConsumer': (draft, { op: _, ...consumer }) => {
      const known =
        getJournalData(draft).consumers.find(({ name }) => name === consumer.name) ??
        addConsumer(draft, consumer);
      draft.require(
        known.stream === consumer.stream && known.prefix === consumer.prefix,
        'consumerFilter',
      );
      return { next: known.next };
    },
    'journal.moveConsumer': (draft, { name, from, next }) => {
      const consumer = takeConsumer(draft, name);
      draft.require((from ?? consumer.next) === consumer.next, `consumerMoved ${consumer.next}`);
      addConsumer(draft, { ...consumer, next });
      return {};
    },
    'journal.failConsumer': (draft, { name, next }) => {
      const consumer = addConsumer(draft, takeConsumer(draft, name));
      draft.require(next === consumer.next, `consumerMoved ${consumer.next}`);
      return {};
    },
    'journal.removeConsumer': (draft, { name }) => {
      takeConsumer(draft, name);
      return clearMissed(draft, name);
    },
    'journal.trim': (draft, { before }) => {
      const { firstSeq, lastSeq } = getJournalData(draft);
      if (before > lastSeq + 1) throw new ModelAborted(`futureEntry ${lastSeq + 1}`);
      forgetStreams(draft, before);
      if (before <= firstSeq) return { trimmedCount: 0, firstKept: firstSeq, lastSeq };
      draft.change<JournalData>('journal', { firstSeq: before });
      return { trimmedCount: before - firstSeq, firstKept: before, lastSeq };
    },
  },
  conditions: {},
  queries: {
    'journal.streams': (
      draft,
      { prefix, limit }: { readonly prefix: string; readonly limit: number },
    ) => {
      const streams = getJournalData(draft)
        .streams.filter(({ name }) => name.startsWith(prefix))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
      return { streams: streams.slice(0, limit), next: streams[limit]?.name };
    },
    'journal.batch': (draft, { batchId }: { readonly batchId: string }) => ({
      found: findBatch(draft, batchId),
      rememberedCount: 100_000,
    }),
  },
  due: () => undefined,
  leaseEnded: () => undefined,
  passed: draft => {
    const { batches, appendedBatches } = getJournalData(draft);
    for (const { batch } of appendedBatches) batches.set(batch.batchId, batch);
    draft.change<JournalData>('journal', { appendedBatches: [] });
  },
  operation: (random, { value, draft, level = 0 }) => {
    const nonce = random.below(1e6);
    if (level >= featureLevels.journalTrim && nonce % appendsPerTrim === 0) {
      // Include trims of every entry, and of one that does not exist yet.
      const before = Math.max(1, getJournalData(draft).lastSeq + 2 - random.below(12));
      return { op: 'journal.trim', before };
    }
    const [consumer] = getJournalData(draft).consumers;
    if (level >= featureLevels.consumerErrors && consumer !== undefined && nonce % 19 === 0)
      return {
        op: 'journal.failConsumer',
        name: consumer.name,
        next: consumer.next,
        error: `${nonce}`,
      };
    if (level >= featureLevels.streamTrims && nonce % appendsPerTrim <= 3)
      return randomTrim(new Random(nonce), getJournalData(draft), level);
    const batchId = `${value}.${nonce}`;
    if (level >= featureLevels.appendGroups && nonce % 11 === 0) {
      const stored = [...getJournalData(draft).batches.keys()].at(-1);
      return { op: 'journal.endGroup', follows: random.pick([undefined, stored, stored, batchId]) };
    }
    const count = 1 + random.below(2);
    const objects = Array.from({ length: count }, (_, index) => `"${batchId}.${index}"`);
    const batch = { batchId, count, data: Buffer.from(`[${objects.join()}]`) };
    const operation: Operation =
      level >= featureLevels.journalStreams && nonce % 3 > 0
        ? randomStreamOperation(new Random(nonce), getJournalData(draft), batch)
        : { op: 'journal.append', ...batch };
    if (level < featureLevels.entryTraces || nonce % 7 < 4 || !isAppend(operation))
      return operation;
    const target = { stream: undefined, after: undefined, history: undefined };
    return { ...target, ...operation, op: 'journal.appendTraced', trace: `{"n":"${nonce}"}` };
  },
  condition: () => undefined,
  question: (random, { draft }) => {
    const ids = [...getJournalData(draft).batches.keys()];
    const batchId = ids[random.below(ids.length + 1)] ?? 'nobody’s';
    if (getJournalData(draft).streams.length > 0 && ids.length % 2 === 0)
      return { name: 'journal.streams', query: { prefix: 'a', start: '', limit: 2 } };
    return { name: 'journal.batch', query: { batchId } };
  },
};

type Batch = {
  readonly batchId: string;
  readonly count: number;
  readonly data: Uint8Array;
  readonly trace?: string;
};

function appendToStream(
  draft: ModelDraft,
  { after, ...batch }: Batch & { readonly after: number | undefined },
  name: string,
) {
  const { streams } = getJournalData(draft);
  const known = streams.find(stream => stream.name === name);
  const last = known?.last ?? 0;
  draft.require((after ?? last) === last, `streamConflict ${last}`);
  const range = append(draft, batch, name);
  const updated = { name, first: known?.first ?? range.first, last: range.last };
  draft.change<JournalData>('journal', {
    streams: [...streams.filter(stream => stream !== known), updated],
  });
  return range;
}

function append(draft: ModelDraft, { batchId, data, trace }: Batch, stream: string | undefined) {
  const { lastSeq, appendedBatches } = getJournalData(draft);
  const { term, index, wallMs } = draft.at;
  const entries = splitJsonArray(data).map((object, offset) => ({
    seq: lastSeq + 1 + offset,
    wallMs,
    stream,
    trace,
    text: Buffer.from(object).toString(),
  }));
  const range = { batchId, first: lastSeq + 1, last: lastSeq + entries.length };
  draft.change<JournalData>('journal', {
    lastSeq: range.last,
    appendedBatches: [...appendedBatches, { batch: { ...range, term, index }, entries }],
  });
  return range;
}

function addTrim(draft: ModelDraft, trim: ModelTrim): object {
  const { streams, trims } = getJournalData(draft);
  draft.change<JournalData>('journal', {
    trims: [...trims, trim],
    streams: streams.filter(({ name, last }) => !isTrimmed([trim], { stream: name, seq: last })),
  });
  return {};
}

function replaceRule(
  draft: ModelDraft,
  { prefix, maxAgeMs }: { readonly prefix: string; readonly maxAgeMs: number | undefined },
) {
  const { rules, ruleVersion } = getJournalData(draft);
  const others = rules.filter(rule => rule.prefix !== prefix);
  const added = maxAgeMs === undefined ? [] : [{ prefix, maxAgeMs }];
  // The generated prefixes do not overlap, so they never conflict.
  draft.change<JournalData>('journal', {
    rules: [...others, ...added],
    ruleVersion: ruleVersion + Number((draft.at.level ?? 0) >= featureLevels.retentionGroups),
  });
  return { existed: others.length < rules.length };
}

function clearMissed(draft: ModelDraft, name: string): object {
  const { missed } = getJournalData(draft);
  draft.change<JournalData>('journal', { missed: missed.filter(other => other !== name) });
  return {};
}

function forgetStreams(draft: ModelDraft, before: number): object {
  const streams = getJournalData(draft).streams.filter(({ last }) => last >= before);
  draft.change<JournalData>('journal', { streams });
  return {};
}

function addConsumer(draft: ModelDraft, consumer: Consumer): Consumer {
  const { consumers, lastSeq } = getJournalData(draft);
  draft.require(consumer.next <= lastSeq + 1, `futurePosition ${lastSeq + 1}`);
  draft.change<JournalData>('journal', { consumers: [...consumers, consumer] });
  return consumer;
}

function takeConsumer(draft: ModelDraft, name: string): Consumer {
  const { consumers } = getJournalData(draft);
  const consumer = consumers.find(candidate => candidate.name === name);
  if (consumer === undefined) throw new ModelAborted(`consumerNotFound ${name}`);
  draft.change<JournalData>('journal', {
    consumers: consumers.filter(other => other !== consumer),
  });
  return consumer;
}

/** Conditions come from the committed state, so they fail when another client gets in between. */
function randomStreamOperation(
  random: Random,
  { streams, consumers, lastSeq }: JournalData,
  batch: Batch,
): Operation {
  if (random.chance(0.6)) {
    const stream = random.pick(streamNames);
    const last = streams.find(({ name }) => name === stream)?.last ?? 0;
    const after = random.pick([undefined, last, last, 0]);
    return { op: 'journal.appendToStream', ...batch, stream, after, history: undefined };
  }
  const name = random.pick(['c', 'd']);
  const next = random.below(lastSeq + 3);
  const position = consumers.find(consumer => consumer.name === name)?.next;
  if (position === undefined || random.chance(0.3))
    return {
      op: 'journal.openConsumer',
      name,
      stream: undefined,
      prefix: random.pick(['a', 'a', undefined]),
      next,
    };
  if (random.chance(0.1)) return { op: 'journal.removeConsumer', name };
  return {
    op: 'journal.moveConsumer',
    name,
    next,
    from: random.pick([undefined, position, position, 1]),
    history: undefined,
  };
}

function randomTrim(random: Random, { lastSeq, missed }: JournalData, level: number): Operation {
  if (random.chance(0.25)) {
    const [prefix, maxAgeMs] = [random.pick(['a/', 'b']), random.pick([undefined, 1000, 3000])];
    return maxAgeMs === 3000 && level >= featureLevels.retentionGroups
      ? { op: 'journal.setSizedRule', prefix, maxAgeMs, maxBytes: 200 }
      : { op: 'journal.setRule', prefix, maxAgeMs };
  }
  if (missed[0] !== undefined && random.chance(0.3))
    return { op: 'journal.acceptLoss', name: missed[0] };
  const before = Math.max(1, lastSeq + 2 - random.below(8));
  return {
    op: 'journal.trimStreams',
    name: random.pick(streamNames),
    isPrefix: random.chance(0.5),
    before,
  };
}

export const isTrimmed = (
  trims: readonly ModelTrim[],
  { stream, seq }: Pick<ModelJournalEntry, 'stream' | 'seq'>,
): boolean =>
  trims.some(
    ({ name, isPrefix, before, except = [] }) =>
      seq < before &&
      (isPrefix ? (stream ?? '').indexOf(name) === 0 : stream === name) &&
      except.every(prefix => stream?.indexOf(prefix) !== 0),
  );

export const randomJournalFilter = (random: Random, wallMs: number): JournalFilter => ({
  ...random.pick([
    {},
    {},
    { stream: random.pick(streamNames) },
    { prefix: random.pick(['', 'a', 'a/']) },
  ]),
  sinceMs: random.chance(0.2) ? wallMs - random.below(5000) : undefined,
  untilMs: random.chance(0.2) ? wallMs - random.below(2000) : undefined,
});

/** Returns every entry that a read selects, by a scan. */
export function selectModelEntries(
  entries: readonly ModelJournalEntry[],
  read: JournalFilter & { readonly from: number; readonly isDescending?: boolean | undefined },
): ModelJournalEntry[] {
  const matches = entries
    .filter(({ stream }) => stream === (read.stream ?? stream))
    .filter(({ stream }) => read.prefix === undefined || stream?.indexOf(read.prefix) === 0)
    .filter(
      ({ wallMs }) => wallMs >= (read.sinceMs ?? wallMs) && wallMs < (read.untilMs ?? wallMs + 1),
    );
  return read.isDescending
    ? matches.filter(({ seq }) => seq <= read.from).reverse()
    : matches.filter(({ seq }) => seq >= read.from);
}
