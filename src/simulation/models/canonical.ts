/** Serializes a value as JSON with sorted keys, so that equal values give equal strings. */
export const toCanonicalJson = (value: unknown): string =>
  JSON.stringify(value, sortKeys) ?? 'undefined';

function sortKeys(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  const fields = value as Readonly<Record<string, unknown>>;
  const sortedObject: Record<string, unknown> = {};
  const names = Object.keys(fields).sort((a, b) => (a < b ? -1 : 1));
  for (const name of names) sortedObject[name] = fields[name];
  return sortedObject;
}

/**
 * Fields with a remaining time. They depend on the leader's clock, so the models cannot predict
 * them.
 */
const clockDependentFields = ['remainingMs', 'ttlMs', 'dueInMs'];

/** Removes the clock-dependent fields from a query result. */
export const omitClockFields = (answer: unknown): unknown =>
  JSON.parse(
    JSON.stringify(answer, (key, value) =>
      clockDependentFields.includes(key) ? undefined : value,
    ),
  );
