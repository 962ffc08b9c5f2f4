import { murmur3 } from '../../common/codec/murmur3.ts';
import { TreeWeigher } from '../../common/collections/btree-weight.ts';
import {
  isContainer,
  listProperties,
  type Property,
  type StoredArray,
  type StoredObject,
  type StoredValue,
} from './stored-value.ts';

/* Servers of different releases compare these hashes, so a change needs a new feature level. */

const seeds = { null: 1, false: 2, true: 3, number: 4, array: 5, object: 6 } as const;
const floatBits = new DataView(new ArrayBuffer(8));
/** For smaller objects, caching a sum per tree node costs more than it saves. */
const cachedSumMinSize = 64;

/**
 * Returns a 32-bit hash of the content, regardless of the order of properties. Parts that were
 * hashed before are not visited again.
 */
export function hashValue(value: StoredValue): number {
  if (typeof value === 'string') return murmur3(value)[0];
  if (typeof value === 'number') return hashNumber(seeds.number, value);
  if (!isContainer(value)) return seeds[`${value}`];
  value.hash ??= value.properties ? hashObject(value) : hashArray(value);
  return value.hash;
}

/** Adds a 32-bit word to a hash, with the finalizer of MurmurHash3. */
function mix(hash: number, word: number): number {
  let mixed = (Math.imul(hash, 0x9e3779b1) + word) | 0;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

function hashNumber(seed: number, value: number): number {
  floatBits.setFloat64(0, value);
  return mix(mix(seed, floatBits.getInt32(0)), floatBits.getInt32(4));
}

const hashArray = ({ items }: StoredArray): number =>
  items.reduce<number>((hash, item) => mix(hash, hashValue(item)), seeds.array);

/** Keeps 30 bits, so that the sum over the largest possible object is an exact integer. */
const hashProperty = ({ key, value }: Property): number =>
  mix(hashValue(key), hashValue(value)) >>> 2;
const propertyHasher = new TreeWeigher(hashProperty);

/** Sums the properties' hashes, because a sum does not depend on the shape of the tree. */
function hashObject(object: StoredObject): number {
  const sum =
    object.properties.size >= cachedSumMinSize
      ? object.properties.weigh(propertyHasher)
      : listProperties(object).reduce((total, property) => total + hashProperty(property), 0);
  return hashNumber(seeds.object, sum);
}
