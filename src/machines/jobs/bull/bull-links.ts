import type { ValueOf } from '../../../common/codec/codec.ts';
import { count, enumeration, fields, optional, text } from '../../../common/codec/codecs.ts';
import { TreeWeigher } from '../../../common/collections/btree-weight.ts';
import { toSortable } from '../../../common/collections/expiring-map.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import type { Draft, States } from '../../contract/draft.ts';
import { type JobRecord, resultMaxBytes, toQueueKey } from '../job.ts';
import { bullJobRefFields } from './bull-fields.ts';

/*
 * The links from a job to its BullMQ children and its scheduler. The `bullmq` machine maintains them,
 * and both machines read them.
 */

export const childStatuses = ['unprocessed', 'processed', 'ignored', 'failed'] as const;
export type ChildStatus = (typeof childStatuses)[number];
export const childStatusCodec = enumeration(...childStatuses);

/** A parent's record of one child. The result of a child outlives the child. */
export const childLinkCodec = fields({
  /** The parent's job number. */
  parent: count({ min: 1 }),
  status: childStatusCodec,
  ...bullJobRefFields,
  /** The result of a processed child, or the reason of an ignored one. */
  value: optional(text({ max: resultMaxBytes })),
});
export type ChildLink = ValueOf<typeof childLinkCodec>;

type Links = {
  readonly links: PersistentMap<ChildLink>;
  /** By `toQueueKey`. */
  readonly schedulers: PersistentMap<object>;
};

const noLinks: Links = { links: PersistentMap.empty(), schedulers: PersistentMap.empty() };

export const getLinks = (states: States | undefined): Links =>
  (states?.['bullmq'] as Links | undefined) ?? noLinks;

/** A parent's links of one status are adjacent. */
export const toLinkPrefix = (parent: number, status?: ChildStatus): string =>
  `${toSortable(parent)}${status?.[0] ?? ''}`;

/** Sorts after every key that starts with a link prefix. */
export const endOf = (prefix: string): string =>
  prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);

export function countChildren({ links }: Links, parent: number, status?: ChildStatus): number {
  if (links.size === 0) return 0;
  const prefix = toLinkPrefix(parent, status);
  return links.count(prefix, endOf(prefix));
}

const resultWeigher = new TreeWeigher<ChildLink>(({ value = '' }) => value.length);

/** Returns the length of the results and reasons that all parents keep. */
export const measureChildResults = ({ links }: Links): number => links.weigh(resultWeigher);

export function* listChildren(
  { links }: Links,
  parent: number,
  status?: ChildStatus,
  skip = 0,
): Generator<ChildLink> {
  const prefix = toLinkPrefix(parent, status);
  for (const [key, link] of links.entriesAfterSkipping(skip, prefix)) {
    if (!key.startsWith(prefix)) return;
    yield link;
  }
}

/** Whether our own API must keep the job blocked for BullMQ children. */
export const awaitsChildren = (draft: Draft, { number, bull }: JobRecord): boolean =>
  draft.level >= featureLevels.mixedJobApis &&
  bull?.deferredFailure === undefined &&
  countChildren(getLinks(draft.states), number, 'unprocessed') > 0;

/** Whether the job belongs to a scheduler that has not been removed. */
export function hasScheduler(draft: Draft, { queue, bull }: JobRecord): boolean {
  const id = bull?.spec.scheduler?.id;
  if (id === undefined) return false;
  const { schedulers } = getLinks(draft.states);
  return draft.level < featureLevels.mixedJobApis || schedulers.has(toQueueKey(queue, id));
}
