/* A call that uses an argument after it has returned needs a copy, because the caller may change it. */

export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  // Not compared with Object.prototype: a plain object may come from another realm, as under Jest.
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Returns a shallow copy of a plain object, and leaves any other value for validation. */
export const copyOptions = <Options>(options: Options): Options =>
  isPlainObject(options) ? { ...options } : options;

const isRawJson: ((value: unknown) => boolean) | undefined = Reflect.get(JSON, 'isRawJSON');

/** Returns a deep copy with the same JSON text. The data must not be circular. */
export function copyJson<Data>(data: Data): Data {
  if (typeof data !== 'object' || data === null) return data;
  const value = 'toJSON' in data && typeof data.toJSON === 'function' ? data.toJSON() : data;
  if (typeof value !== 'object' || value === null || isRawJson?.(value)) return value;
  if (Array.isArray(value)) return value.map(copyJson) as Data;
  const copy = { ...value };
  for (const name of Object.keys(copy)) copy[name] = copyJson(copy[name]);
  return copy;
}
