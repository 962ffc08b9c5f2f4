import { customLimits } from './limits.ts';
import {
  createArray,
  createObject,
  getMinBytes,
  isContainer,
  isDeeperThan,
  type Property,
  type StoredValue,
} from './stored-value.ts';

/** Thrown for data that a custom state machine cannot store or return. */
export class InvalidData extends Error {
  override readonly name = 'InvalidData';
}

/** Converts the property or element `key` of the value that is being converted. */
export type StoreChild = (key: string | number, value: unknown) => StoredValue;

/** The key under which a proxy exposes its `Storable`. */
export const storable = Symbol('storable');
export type Storable = { store(storeChild: StoreChild): StoredValue };

const shownPathMaxLength = 8;

/**
 * Converts data from user code to a stored value. As in JSON, undefined properties are omitted, -0
 * becomes 0 and shared references become copies. Anything else that JSON would alter throws
 * `InvalidData`, whose message calls the data `name`.
 */
export function storeValue(data: unknown, name: string): StoredValue {
  const path: (string | number)[] = [];
  // Bounds the work on data whose shared references expand exponentially.
  let visitedBytes = 0;
  const tooDeep = (): InvalidData =>
    new InvalidData(`${name} is circular or has more than ${customLimits.depth} nested levels`);
  const storeChild: StoreChild = (key, value) => {
    if (path.push(key) > customLimits.depth) throw tooDeep();
    const stored = store(value);
    path.pop();
    visitedBytes += getMinBytes(stored);
    if (visitedBytes > customLimits.stateBytes) {
      throw new InvalidData(
        `${name} would use more than ${customLimits.stateBytes} bytes of memory`,
      );
    }
    return stored;
  };
  const store = (value: unknown): StoredValue => {
    const stored = convert(value, storeChild);
    if (stored !== undefined) return stored;
    const location = name + path.slice(0, shownPathMaxLength).map(formatKey).join('');
    throw new InvalidData(`${location} is ${describeInvalid(value)}, which is not JSON data`);
  };
  const root = store(data);
  if (isDeeperThan(root, customLimits.depth)) throw tooDeep();
  return root;
}

/** Returns undefined if the value is not JSON data. */
function convert(value: unknown, storeChild: StoreChild): StoredValue | undefined {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : undefined;
  if (typeof value !== 'object') return undefined;
  if (isContainer(value)) return value;
  const draft = (value as { readonly [storable]?: Storable })[storable];
  if (draft !== undefined) return draft.store(storeChild);
  if (Array.isArray(value)) {
    // Unlike `map`, `from` visits holes.
    return createArray(Array.from(value, (item, index) => storeChild(index, item)));
  }
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return undefined;
  const properties: Property[] = [];
  for (const key of Object.keys(value)) {
    const child: unknown = Reflect.get(value, key);
    if (child === undefined) continue;
    properties.push({ key, order: properties.length, value: storeChild(key, child) });
  }
  return createObject(properties, properties.length);
}

const formatKey = (key: string | number): string =>
  typeof key === 'string' && /^[A-Za-z_]\w{0,31}$/.test(key)
    ? `.${key}`
    : `[${JSON.stringify(typeof key === 'string' ? key.slice(0, 32) : key)}]`;

function describeInvalid(value: unknown): string {
  if (value === undefined || typeof value === 'number') return String(value);
  if (typeof value !== 'object' || value === null) return `a ${typeof value}`;
  if (ignoreRejection(value)) return 'a promise';
  return `an instance of ${value.constructor?.name || 'a class'}`;
}

/** Returns true for a promise, and keeps its rejection from ending the process. */
export function ignoreRejection(value: unknown): boolean {
  const thenable = value as { readonly then?: unknown } | null | undefined;
  if (typeof thenable?.then !== 'function') return false;
  thenable.then(undefined, () => undefined);
  return true;
}
