import { selectOptions } from '../../listener-arguments.ts';
import { type CallOptions, timeoutMaxMs, type WriteOptions } from '../../session/call-options.ts';
import {
  exactOptional,
  expect,
  type FieldChecks,
  milliseconds,
  object,
  optional,
} from './checks.ts';

export type { CallOptions, WriteOptions } from '../../session/call-options.ts';

export const callFields: FieldChecks<CallOptions> = {
  signal: optional(expect('an AbortSignal', value => value instanceof AbortSignal)),
  timeoutMs: optional(milliseconds(1, timeoutMaxMs)),
};

export const writeFields: FieldChecks<WriteOptions> = {
  ...callFields,
  idempotencyKey: exactOptional(
    expect(
      '1 to 200 printable ASCII characters, without spaces',
      value => typeof value === 'string' && /^[!-~]{1,200}$/.test(value),
    ),
  ),
};

export const checkCallOptions = object<CallOptions>(callFields);
export const checkWriteOptions = object<WriteOptions>(writeFields);

/** Returns the checked options of a method that may be bound as a signal or event listener. */
export function selectCallOptions(args: readonly unknown[], path: string): CallOptions {
  const options = selectOptions(args, Object.keys(callFields));
  checkCallOptions(options, path);
  return options as CallOptions;
}
