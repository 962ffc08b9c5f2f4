import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { query, stepwiseOperation } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { beginTrim } from './begin-removal.ts';
import { groupCodec, raiseGroupFloor } from './groups.ts';
import { leaderRules } from './retention.ts';
import { addMissed, unreadCodec } from './retention-state.ts';
import { fileReadRows } from './select.ts';
import { journalSlot } from './state.ts';
import { forgetStreams, hasStreams, listNameRanges } from './streams.ts';
import { estimateTrim } from './trims.ts';

/** Hides the entries of a group before a sequence number, and records who had not read them. */
export const trimGroup = stepwiseOperation({
  ...leaderRules,
  code: 40,
  since: featureLevels.retentionGroups,
  input: {
    group: groupCodec,
    before: count({ min: 1 }),
    ruleVersion: count(),
    /** Whether the group is a rule with no other within it. */
    isWholePrefix: flag,
    /** Empty from the level `sparedConsumers` on. */
    unread: list(unreadCodec),
  },
  cost: ({ group: prefix, before }, states) => estimateTrim({ prefix, before }, states),
  *apply(draft, { group, before, ruleVersion, unread }) {
    let state = beginTrim(draft, { prefix: group, before });
    // The decision may have passed a change of the rules on its way into the log.
    if (ruleVersion !== state.ruleVersion || before > state.lastSeq + 1) return {};
    for (const range of listNameRanges(group, state.rules.values()))
      state = { ...state, ...(yield* forgetStreams(state, before, { prefix: group }, range)) };
    // A stream that has left the table stays hidden without a floor.
    const isNeeded = ({ prefix }: { readonly prefix: string }): boolean =>
      prefix === '' || state.rules.has(prefix) || hasStreams(state, { prefix });
    const groupFloors = raiseGroupFloor(state.groupFloors, state.rules.values(), { group, before });
    let { missed } = state;
    // A consumer may have moved since the leader's search.
    for (const { name, last } of unread)
      missed = addMissed(missed, { name, first: state.consumers.get(name)?.next ?? 0, last });
    draft.set(journalSlot, { ...state, groupFloors: groupFloors.filter(isNeeded), missed });
    return {};
  },
  // The text has no form for a prefix with exceptions, so a replay of it keeps those entries.
  text: ({ group, before, isWholePrefix }) =>
    isWholePrefix ? `TRIM_PREFIX ${quoteToken(group)} ${before}` : `FORGET_STREAMS ${before}`,
});

/** Describes the groups. The server measures its files, so there is no `execute`. */
export const usageQuery = query({
  input: {},
  output: {
    /** The first group is ''. Its limits are those of the majority on the whole journal. */
    groups: list(
      fields({
        prefix: groupCodec,
        maxAgeMs: optional(count()),
        maxBytes: optional(count()),
        sizeBytes: count(),
        oldest: optional(fields({ seq: count(), wallMs: count() })),
      }),
    ),
    /** The largest first parts of the names of streams. One without a slash is a whole name. */
    largest: list(fields({ prefix: groupCodec, sizeBytes: count() })),
    /** False while the server is still measuring. The sizes are then too low. */
    isComplete: flag,
  },
  permission: () => needs.monitor(),
  cost: () => fileReadRows,
});
