import { z } from 'zod';

/**
 * JSON Schema keywords that zod cannot infer, such as the range of an integer that is parsed from a
 * query string. Only the OpenAPI document reads them. A schema with an `id` becomes a component.
 */
export const jsonSchemaKeywords = z.registry<Readonly<Record<string, unknown>>>();

/** Returns a component's name for an operation of a transaction, such as `TxnPutAllResult`. */
export const toComponentName = (op: string, suffix: 'Operation' | 'Result'): string =>
  `Txn${op.replaceAll(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase())}${suffix}`;

/** Makes a JSON type read-only. Pass `undefined` as `Omitted` to allow it in optional fields. */
export type Json<Value, Omitted = never> = unknown extends Value
  ? unknown
  : Value extends object
    ? {
        readonly [Key in keyof Value]:
          | Json<Exclude<Value[Key], undefined>, Omitted>
          | (undefined extends Value[Key] ? Omitted : never);
      }
    : Value;
