import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import type { ExactOptional } from '../../../common/field-name.ts';
import {
  consumerNameRule,
  isConsumerName,
  isStreamName,
  type StreamFilter,
  streamNameRule,
} from '../../../common/journal-filter.ts';
import { findAfterConflict } from '../../../common/journal-position.ts';
import { isTrace, traceMaxBytes } from '../../../common/trace.ts';
import {
  type Check,
  exactOptional,
  exclusive,
  expect,
  type FieldChecks,
  integer,
  nonEmptyText,
  optional,
  text,
} from '../arguments/checks.ts';

/** Selects one stream, the streams with a prefix, or without either, all entries. */
export type StreamSelection = ExactOptional<StreamFilter>;

export const checkStreamName = expect(
  streamNameRule,
  name => typeof name === 'string' && isStreamName(name),
);
const stream = exactOptional(checkStreamName);
export const checkHistory = optional(nonEmptyText);
export const checkConsumerName = expect(
  consumerNameRule,
  name => typeof name === 'string' && isConsumerName(name),
);
export const checkTime = exactOptional(
  expect(
    'a Date, or a time such as "2027-01-31T14:00:00Z"',
    time => typeof time === 'string' || Number.isFinite(Object(time).getTime?.()),
  ),
);

export const appendTargetFields = {
  stream,
  after: exactOptional(integer(0)),
  history: checkHistory,
  trace: optional(
    expect(`headers such as { traceparent }, with at most ${traceMaxBytes} bytes as JSON`, isTrace),
  ),
};

export const checkStreamPrefix = exactOptional(text);
export const streamFilterFields: FieldChecks<StreamSelection> = {
  stream,
  prefix: checkStreamPrefix,
};
export const hasOneStreamFilter = exclusive(['stream', 'prefix'], { isOptional: true });

/** Checks the options that go with the `after` of a read. */
export const checkAfter: Check = (value, path) => {
  const conflict = findAfterConflict(value as object);
  if (conflict !== undefined) throw new InvalidArgumentError(`${path}.after ${conflict}`);
};
