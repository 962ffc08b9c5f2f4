import { warnOnce } from '../../common/errors/warn-once.ts';
import {
  consumerNameRule,
  isConsumerName,
  isStreamName,
  streamNameRule,
  wildcardWarning,
} from '../../common/journal-filter.ts';
import { isTrace, traceMaxBytes } from '../../common/trace.ts';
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
} from './checks.ts';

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

export const appendTargetFields: FieldChecks = {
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
export const streamFilterFields: FieldChecks = {
  stream: all(stream, warnOfWildcard),
  prefix: checkStreamPrefix,
};
export const hasOneStreamFilter = exclusive(['stream', 'prefix'], { isOptional: true });
