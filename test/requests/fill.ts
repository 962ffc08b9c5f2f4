import type { HasLayout } from '../../src/common/codec/layout.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import {
  operationCodec,
  type Transaction,
  transactionCodec,
} from '../../src/machines/runtime/transaction.ts';
import { times } from './times.ts';

/** A value in which any field may be omitted, at any depth. Byte strings are plain strings. */
export type Outline<Value> = Value extends string
  ? Value extends `${infer _}`
    ? Value
    : string
  : Value extends number | boolean | undefined | Uint8Array
    ? Value
    : Value extends readonly (infer Element)[]
      ? readonly Outline<Element>[]
      : { readonly [Name in keyof Value]?: Outline<Value[Name]> };

/** Completes an outline with the smallest values that the codec accepts. */
export function fill({ layout }: HasLayout, outline: unknown): unknown {
  const given = outline as Readonly<Record<string, unknown>> | undefined;
  switch (layout?.type) {
    case 'integer':
      return outline ?? Math.max(0, layout.min);
    case 'float':
      return outline ?? 0;
    case 'string':
    case 'byteString':
      return outline ?? 'x'.repeat(layout.min);
    case 'boolean':
      return outline ?? false;
    case 'enum':
      return outline ?? layout.values[0];
    case 'optional':
      return outline === undefined ? undefined : fill(layout.inner, outline);
    case 'refined':
      return fill(layout.inner, outline);
    case 'list':
      return ((outline ?? []) as unknown[]).map(element => fill(layout.element, element));
    case 'object':
      return Object.fromEntries(
        Object.entries(layout.fields).map(([name, field]) => [name, fill(field, given?.[name])]),
      );
    case 'union': {
      const name = String(given?.[layout.tag] ?? [...layout.variants.keys()][0]);
      const fields = fill(layout.variants.get(name)?.shape ?? {}, outline) as object;
      return { ...fields, [layout.tag]: name };
    }
    default:
      return outline;
  }
}

export const fillOperation = (outline: object): Operation =>
  fill(operationCodec, outline) as Operation;

/** Builds a transaction of `copies` equal operations or conditions. */
export function toTransaction(
  kind: string,
  name: string,
  outline: object,
  copies: number,
): Transaction {
  const [list, tag] = kind === 'condition' ? ['compare', 'on'] : ['success', 'op'];
  const items = times(copies, () => ({ ...outline, [tag]: name }));
  return fill(transactionCodec, { [list]: items }) as Transaction;
}
