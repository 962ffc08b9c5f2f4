import type { RequestProblemCode } from '../core/problem.ts';

type BuildProblem = (argument: string) => readonly [RequestProblemCode, string, string];

/** The code, detail and hint for each abort of an operation that removes or skips journal entries. */
export const removalProblemBuilders: Readonly<Record<string, BuildProblem>> = {
  futureEntry: nextSeq => [
    'badParameter',
    `cannot trim entries that do not exist yet: the next entry will be ${nextSeq}`,
    `Nothing was trimmed. To trim every entry, pass ${nextSeq}.`,
  ],
  cannotSkip: lastSeq => [
    'aborted',
    `cannot skip journal numbers after entry ${lastSeq}`,
    'Nothing was changed. Restore into a new cluster that nothing else writes to.',
  ],
  futureLoss: lastSeq => [
    'badParameter',
    `cannot declare entries lost that do not exist yet: the last entry is ${lastSeq}`,
    'Nothing was changed. "gossip-raft doctor" names the entries that no member has.',
  ],
  tooManyLostRanges: max => [
    'badParameter',
    `the journal already has ${max} lost ranges`,
    'Declare one range that covers several of them, or trim the journal past the oldest.',
  ],
  tooManyRules: max => [
    'badParameter',
    `the journal already has ${max} retention rules`,
    'Remove a rule, or give the streams with the same retention a common prefix.',
  ],
  ruleConflict: prefix => [
    'badParameter',
    `this rule conflicts with the one for "${prefix}": one prefix starts with the other, so the longer prefix must not have the greater age`,
    'Change one of the two ages, or give the streams that must be kept for longer a separate prefix.',
  ],
};
