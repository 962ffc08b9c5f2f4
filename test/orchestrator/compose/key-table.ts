import type { z } from 'zod';
import { documentKeys } from '../../../src/orchestrator/compose/document-keys.ts';
import { fateOf, type KeyFate } from '../../../src/orchestrator/compose/keys.ts';

/* Generates the key tables of docs/reference/compose.md from the schemas. */

type Row = { readonly key: string; readonly fate: KeyFate };
type Def = {
  readonly type: string;
  readonly innerType?: z.ZodType;
  readonly in?: z.ZodType;
  readonly out?: z.ZodType;
  readonly element?: z.ZodType;
  readonly valueType?: z.ZodType;
  readonly shape?: Readonly<Record<string, z.ZodType>>;
};
const defOf = (shape: z.ZodType): Def => shape.def as unknown as Def;

/** Unwraps defaults, pipes, arrays and records to find the keys of the underlying object schema. */
function keysOf(shape: z.ZodType | undefined): Readonly<Record<string, z.ZodType>> {
  if (shape === undefined) return {};
  const { type, innerType, in: before, out: after, element, valueType, shape: keys } = defOf(shape);
  if (type !== 'pipe') return keys ?? keysOf(innerType ?? element ?? valueType);
  return keysOf(after !== undefined && defOf(after).type === 'transform' ? before : after);
}

function rowsOf(keys: Readonly<Record<string, z.ZodType>>, path = ''): Row[] {
  return Object.entries(keys).flatMap(([name, shape]) => {
    const fate = fateOf(shape);
    if (fate === undefined)
      throw new Error(`${path}${name} is not marked as supported, ignored or refused`);
    const inner = rowsOf(keysOf(shape), `${path}${name}.`);
    const isSaidWithin = fate.says === 'as in compose' && inner.length > 0;
    return isSaidWithin ? inner : [{ key: path + name, fate }, ...inner];
  });
}

/** Renders the keys with the given status, one table row per distinct note. */
function grouped(rows: readonly Row[], is: KeyFate['is']): string[] {
  const groups = new Map<string, string[]>();
  for (const { key, fate } of rows.filter(row => row.fate.is === is)) {
    groups.set(fate.says, [...(groups.get(fate.says) ?? []), `\`${key}\``]);
  }
  return [...groups].map(([says, names]) => `| ${is} | ${names.join(', ')} | ${says} |`);
}

const tableOf = (rows: readonly Row[]): string =>
  [
    '| Support | Keys | Notes |',
    '|---|---|---|',
    ...(['supported', 'ignored', 'refused'] as const).flatMap(is => grouped(rows, is)),
  ].join('\n');

const { services, ...others } = keysOf(documentKeys);
export const topKeysTable = tableOf(rowsOf(others));
export const serviceKeysTable = tableOf(rowsOf(keysOf(services)));
