/**
 * Describes a computed, non-enumerable field that a program may overwrite. The assigned value
 * becomes an ordinary field, so it is also spread and serialized.
 */
export const describeAssignableField = (name: string, get: () => unknown): PropertyDescriptor => ({
  get,
  set(this: object, value: unknown): void {
    const field = { value, writable: true, enumerable: true, configurable: true };
    Object.defineProperty(this, name, field);
  },
  configurable: true,
});
