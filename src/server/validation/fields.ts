import { type ByteString, toBuffer } from '../../common/codec/byte-string.ts';
import { scanJson } from '../../common/codec/scan-json.ts';
import { type MaybeSteps, runToEnd, type Steps } from '../../common/steps.ts';
import type { Operation } from '../../machines/runtime/registry.ts';

/** A message that starts with the path of the invalid field; undefined if the input is valid. */
export type Violation = string | undefined;

export type OperationInput<Name extends Operation['op']> = Extract<
  Operation,
  { readonly op: Name }
>;

/** An operation without a validator has no rules beyond those of its encoding. */
export type Validators = {
  readonly [Name in Operation['op']]?: (operation: OperationInput<Name>) => MaybeSteps<Violation>;
};

/** The first violation in a list, prefixed with the path of its element. */
export function validateEach<Item>(
  field: string,
  items: readonly Item[],
  validate: (item: Item) => Violation,
): Violation {
  return runToEnd(validateEachInSteps(field, items, validate));
}

/** Like `validateEach`, with one step per item. An item can have a megabyte of JSON. */
export function* validateEachInSteps<Item>(
  field: string,
  items: readonly Item[],
  validate: (item: Item) => Violation,
): Steps<Violation> {
  for (const [index, item] of items.entries()) {
    if (index > 0) yield;
    const violation = validate(item);
    if (violation !== undefined) return `${field}[${index}].${violation}`;
  }
  return undefined;
}

export const invalidValue = (field: string, value: string | number, rule: string): string =>
  `${field} is ${JSON.stringify(value)}, ${rule}`;

export const invalidJson = (field: string, errorOffset: number): string =>
  `${field} is not valid UTF-8 JSON: error at byte ${errorOffset}`;

export function validateJson(field: string, json: ByteString | undefined): Violation {
  if (json === undefined) return undefined;
  const jsonScan = scanJson(toBuffer(json));
  return jsonScan.isValid ? undefined : invalidJson(field, jsonScan.errorOffset);
}
