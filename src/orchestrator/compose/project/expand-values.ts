import type { Diagnostics } from '../diagnostics.ts';
import type { Position, ScalarNode, TreeNode } from '../syntax/tree.ts';
import type { Variables } from './variables.ts';

export type ExpansionContext = {
  readonly variables: Variables;
  readonly diagnostics: Diagnostics;
};

/** Replaces the variables in the values of one file, and reads its unquoted numbers. */
export function expandValues(
  node: TreeNode,
  context: ExpansionContext,
  path: readonly string[] = [],
): TreeNode {
  if (node.kind === 'scalar') return { ...node, value: expandScalar(node, context, path) };
  if (node.kind === 'list')
    return { ...node, items: node.items.map(item => expandValues(item, context, [...path, '[]'])) };
  const entries = [...node.entries].map(
    ([key, child]) => [key, expandValues(child, context, [...path, key])] as const,
  );
  return { ...node, entries: new Map(entries) };
}

function expandScalar(
  node: ScalarNode,
  { variables, diagnostics }: ExpansionContext,
  path: readonly string[],
): ScalarNode['value'] {
  const { position, plainText } = node;
  if (node.tag === 'reset') return null;
  const [section, , key, name] = path;
  const serviceKey = section === 'services' && path.length === 4 ? key : undefined;
  const literal = parseYaml11Integer(plainText) ?? node.value;
  if (
    (serviceKey === 'environment' || serviceKey === 'labels') &&
    isRewritten(literal, plainText)
  ) {
    const advice = 'is an unquoted number or date, which YAML may rewrite: put it in quotes';
    diagnostics.warn(position, `"${path.join('.')}" ${advice}`);
  } else if (typeof node.value === 'number' && literal !== node.value && path.at(-1) !== 'mode') {
    const advice = `is the octal number ${literal}; for a decimal one, remove the leading zeros`;
    diagnostics.warn(position, `"${path.join('.')}" ${advice}`);
  }
  const value = typeof literal === 'string' ? variables.expand(literal, position) : literal;
  if (serviceKey !== 'environment' || name === undefined) return value;
  if (name !== '[]') return value ?? variables.inherit(name, position) ?? null;
  return typeof value === 'string' ? completeAssignment(value, variables, position) : value;
}

/** Turns the list item `NAME` into `NAME=value`, if the user has that variable. */
function completeAssignment(item: string, variables: Variables, position: Position): string {
  const value = item.includes('=') ? undefined : variables.inherit(item, position);
  return value === undefined ? item : `${item}=${value}`;
}

/** Parses the integer forms that Docker Compose keeps from YAML 1.1: 0755, 0b11 and 1_000. */
function parseYaml11Integer(text = ''): number | undefined {
  const [, sign, digits] = /^([-+]?)(0b[01_]+|\d[\d_]*)$/.exec(text) ?? [];
  if (digits === undefined) return undefined;
  const value = Number(digits.replaceAll('_', '').replace(/^0(?=[0-7]+$)/, '0o'));
  if (!Number.isSafeInteger(value)) return undefined;
  return sign === '-' ? -value : value;
}

/** Whether this reader or Docker Compose would pass on other text than the user wrote. */
function isRewritten(value: ScalarNode['value'], plainText: string | undefined): boolean {
  if (plainText === undefined) return false;
  if (typeof value !== 'number')
    return /^(?:\d{4}-\d\d?-\d\d?(?:[Tt ]\d.*)?|\d{20,})$/.test(plainText);
  const needsExponent = !Number.isInteger(value) && /^-?(?:\d{7}|0\.0000)/.test(plainText);
  return String(value) !== plainText || needsExponent;
}
