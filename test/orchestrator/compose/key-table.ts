import type { z } from 'zod';
import { composeDocumentSchema } from '../../../src/orchestrator/compose/keys/document-keys.ts';
import {
  defaultNote,
  getKeySupport,
  type KeySupport,
} from '../../../src/orchestrator/compose/keys/support.ts';

/* Generates the key tables of docs/reference/compose.md from the schemas. */

type Row = { readonly key: string; readonly support: KeySupport };
type Def = {
  readonly type: string;
  readonly innerType?: z.ZodType;
  readonly in?: z.ZodType;
  readonly out?: z.ZodType;
  readonly element?: z.ZodType;
  readonly valueType?: z.ZodType;
  readonly shape?: Readonly<Record<string, z.ZodType>>;
};
const getDef = (schema: z.ZodType): Def => schema.def as unknown as Def;

/** Unwraps defaults, pipes, arrays and records to find the keys of the underlying object schema. */
function getKeys(schema: z.ZodType | undefined): Readonly<Record<string, z.ZodType>> {
  if (schema === undefined) return {};
  const {
    type,
    innerType,
    in: before,
    out: after,
    element,
    valueType,
    shape: keys,
  } = getDef(schema);
  if (type !== 'pipe') return keys ?? getKeys(innerType ?? element ?? valueType);
  return getKeys(after !== undefined && getDef(after).type === 'transform' ? before : after);
}

function collectRows(keys: Readonly<Record<string, z.ZodType>>, path = ''): Row[] {
  return Object.entries(keys).flatMap(([name, schema]) => {
    const support = getKeySupport(schema);
    if (support === undefined)
      throw new Error(`${path}${name} is not marked as supported, ignored or refused`);
    const inner = collectRows(getKeys(schema), `${path}${name}.`).filter(
      // The parent's row covers keys that need no comment of their own.
      row => row.support.note !== defaultNote,
    );
    return [{ key: path + name, support }, ...inner];
  });
}

/** Renders the keys with the given status, one table row per distinct note. */
function renderRows(rows: readonly Row[], status: KeySupport['status']): string[] {
  const groups = new Map<string, string[]>();
  for (const { key, support } of rows.filter(row => row.support.status === status)) {
    groups.set(support.note, [...(groups.get(support.note) ?? []), `\`${key}\``]);
  }
  return [...groups].map(([note, names]) => `| ${status} | ${names.join(', ')} | ${note} |`);
}

const renderTable = (rows: readonly Row[]): string =>
  [
    '| Support | Keys | Notes |',
    '|---|---|---|',
    ...(['supported', 'ignored', 'refused'] as const).flatMap(status => renderRows(rows, status)),
  ].join('\n');

const { services, ...others } = getKeys(composeDocumentSchema);
export const topKeysTable = renderTable(collectRows(others));
export const serviceKeysTable = renderTable(collectRows(getKeys(services)));
