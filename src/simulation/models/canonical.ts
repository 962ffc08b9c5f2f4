/** A value as text: the same for the same fields, in whatever order they were made. */
export const canonical = (value: unknown): string => JSON.stringify(value, sorted) ?? 'undefined';

function sorted(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  const fields = value as Readonly<Record<string, unknown>>;
  const inOrder: Record<string, unknown> = {};
  const names = Object.keys(fields).sort((a, b) => (a < b ? -1 : 1));
  for (const name of names) inOrder[name] = fields[name];
  return inOrder;
}

/** How long something still lasts is known to whoever leads, and is no part of any state. */
const lasting = ['remainingMs', 'ttlMs', 'dueInMs'];

/** What an answer says of the state. */
export const withoutTimes = (answer: unknown): unknown =>
  JSON.parse(JSON.stringify(answer, (key, value) => (lasting.includes(key) ? undefined : value)));
