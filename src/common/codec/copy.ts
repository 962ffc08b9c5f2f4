import { type Codec, decode, encode } from './codec.ts';
import type { HasLayout } from './layout.ts';

export type Copier<Value = unknown> = (value: Value) => Value;

/** A smaller buffer may be Node's pool, of which a copy would be a slice too. */
const pinnedMinBytes = 16 * 1024;

/**
 * Returns a function whose result equals that of encoding and decoding a valid value. It has only
 * the declared fields, in new objects and lists. Strings and bytes are shared, so nobody may
 * overwrite the bytes.
 */
export function createCopier<Value>(codec: Codec<Value>): Copier<Value> {
  return compile(codec) as Copier<Value>;
}

function compile(codec: HasLayout): Copier {
  const { layout, copy } = codec as Codec<unknown>;
  if (copy !== undefined) return copy;
  switch (layout?.type) {
    case undefined:
      return value => decode(codec as Codec<unknown>, encode(codec as Codec<unknown>, value));
    case 'boolean':
      return Boolean;
    case 'bytes':
      return value => unpin(value as Uint8Array);
    case 'refined':
      return compile(layout.inner);
    case 'optional': {
      const copy = compile(layout.inner);
      return copy === keep ? keep : value => (value === undefined ? undefined : copy(value));
    }
    case 'list': {
      const copy = compile(layout.element);
      return values => (values as readonly unknown[]).map(value => copy(value));
    }
    case 'object':
      return compileObject(layout.fields);
    case 'union': {
      const { tag, variants } = layout;
      const copiers = new Map([...variants].map(([name, { shape }]) => [name, compile(shape)]));
      return value => {
        const name = (value as Record<string, string>)[tag] as string;
        const copy = (copiers.get(name) as Copier)(value) as Record<string, unknown>;
        copy[tag] = name;
        return copy;
      };
    }
    default:
      return keep;
  }
}

const keep: Copier = value => value;

/** Generates code for the same reason as `fields`. Only the quoted field names enter the source. */
function compileObject(fields: Readonly<Record<string, HasLayout>>): Copier {
  const copiers = Object.values(fields).map(compile);
  const members = Object.keys(fields).map((name, index) => {
    const key = JSON.stringify(name);
    return copiers[index] === keep
      ? `${key}: value[${key}]`
      : `${key}: copy${index}(value[${key}])`;
  });
  const parameters = copiers.map((_, index) => `copy${index}`);
  return new Function(...parameters, `return value => ({ ${members.join(', ')} });`)(...copiers);
}

/** Copies a small view of a large buffer, which would keep all of that buffer in memory. */
function unpin(bytes: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = bytes;
  const isPinning = buffer.byteLength >= pinnedMinBytes && buffer.byteLength > 2 * length;
  // As from the decoder, the result is no Buffer.
  if (!isPinning) return new Uint8Array(buffer, byteOffset, length);
  const copy = Buffer.from(bytes);
  return new Uint8Array(copy.buffer, copy.byteOffset, length);
}
