import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { warnOnce } from '../../../common/errors/warn-once.ts';
import {
  consumerNameRule,
  isConsumerName,
  isStreamName,
  type StreamFilter,
  streamNameRule,
  wildcardWarning,
} from '../../../common/journal-filter.ts';
import { isTrace, traceMaxBytes } from '../../../common/trace.ts';
import {
  all,
  type Check,
  condition,
  exclusive,
  expect,
  type FieldChecks,
  integer,
  nonEmptyText,
  optional,
  text,
} from '../arguments/checks.ts';

const stream = optional(
  expect(streamNameRule, name => typeof name === 'string' && isStreamName(name)),
);
export const checkHistory = optional(nonEmptyText);
export const checkConsumerName = expect(
  consumerNameRule,
  name => typeof name === 'string' && isConsumerName(name),
);
export const checkTime = optional(
  expect(
    'a Date, or a time such as "2027-01-31T14:00:00Z"',
    time => typeof time === 'string' || Number.isFinite(Object(time).getTime?.()),
  ),
);

export const appendTargetFields = {
  stream,
  after: condition(integer(0), 'add "?? 0" to require an empty stream'),
  history: checkHistory,
  trace: optional(
    expect(`headers such as { traceparent }, with at most ${traceMaxBytes} bytes as JSON`, isTrace),
  ),
};

/** A name may contain `*`, so this is no error. */
const warnOfWildcard: Check = (name, path) => {
  if (typeof name === 'string' && name.includes('*'))
    warnOnce(`wildcard in ${path}`, `${path}: ${wildcardWarning}`);
};

export const checkStreamPrefix = optional(all(text, warnOfWildcard));
export const streamFilterFields: FieldChecks<StreamFilter> = {
  stream: all(stream, warnOfWildcard),
  prefix: checkStreamPrefix,
};
export const hasOneStreamFilter = exclusive(['stream', 'prefix'], { isOptional: true });

/** Warns of a filter without a value, as after a misspelled property. Released programs may rely on it. */
const warnOfUndefined =
  (effect: string): Check =>
  (value, path) => {
    const filter = value as StreamFilter;
    if (filter.stream !== undefined || filter.prefix !== undefined) return;
    const name = ['stream', 'prefix'].find(field => field in filter);
    if (name === undefined) return;
    warnOnce(
      `undefined filter in ${path.split(':')[0]}`,
      `${path}.${name} is undefined, so ${effect}; give it a value, or leave it out`,
    );
  };
export const warnOfUndefinedStream = warnOfUndefined('the entries belong to no stream');
export const warnOfUndefinedFilter = warnOfUndefined('the call selects all streams');

/** Checks the options that go with the `after` of a read. */
export const checkContinuation: Check = (value, path) => {
  const { after, stream, from, order, allowTruncated } = value as Readonly<Record<string, unknown>>;
  if (after === undefined) {
    if ('after' in (value as object) && from === undefined)
      warnOnce(
        `undefined after in ${path.split(':')[0]}`,
        `${path}.after is undefined, so the call reads from the start; pass 0 if there is no snapshot`,
      );
    return;
  }
  const refuse = (problem: string): never => {
    throw new InvalidArgumentError(`${path}.after ${problem}`);
  };
  if (stream === undefined) refuse('needs "stream"');
  if (from !== undefined) refuse('cannot be combined with "from"');
  if (order === 'descend') refuse('needs ascending order');
  if (allowTruncated)
    refuse('cannot be combined with "allowTruncated", because it never skips an entry');
};
