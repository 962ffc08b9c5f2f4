import protobuf, { type Field, type Type } from 'protobufjs';
import { EtcdError } from './errors.ts';

/* The JSON form of messages, as etcd's gRPC gateway reads and writes it. */

/** Deeper than any transaction within the limit on operations. */
const depthMax = 300;
const base64Pattern = /^[A-Za-z0-9+/_-]*={0,2}$/;

const invalid = (path: string, expected: string): EtcdError =>
  new EtcdError('invalidArgument', `invalid JSON request: ${path} must be ${expected}`);

const camelCaseNames = new Map<string, string>();

function toCamelCase(name: string): string {
  let camelCase = camelCaseNames.get(name);
  if (camelCase === undefined) {
    camelCase = name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    camelCaseNames.set(name, camelCase);
  }
  return camelCase;
}

/** Splits a body into the JSON objects that it holds, one after another, and parses them. */
export function* parseJsonObjects(body: string): Generator<unknown> {
  let start = 0;
  let depth = 0;
  let isInString = false;
  for (let index = 0; index < body.length; index += 1) {
    const character = body[index];
    if (character === '\\') index += 1;
    else if (character === '"') isInString = !isInString;
    else if (character === '{' && !isInString) depth += 1;
    else if (character === '}' && !isInString && --depth === 0) {
      yield parseJson(body.slice(start, index + 1));
      start = index + 1;
    }
  }
  if (body.slice(start).trim() !== '') yield parseJson(body.slice(start));
}

export function parseJson(text: string): unknown {
  try {
    // Quote long integers, such as lease IDs, which would lose digits as doubles.
    return JSON.parse(text.replaceAll(/("\s*:\s*)(-?\d{16,20})(?=\s*[,}])/g, '$1"$2"'));
  } catch {
    // The parser's message quotes the body, which may hold a password.
    throw invalid('the body', 'a JSON object');
  }
}

/** Validates a request and encodes it as protobuf. Unknown fields are ignored, as in etcd. */
export const encodeJsonRequest = (type: Type, json: unknown): Uint8Array =>
  type.encode(readMessage(type, json, 'the body', 0)).finish();

function readMessage(type: Type, json: unknown, path: string, depth: number): object {
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw invalid(path, 'a JSON object');
  }
  if (depth > depthMax) throw invalid('the body', `nested at most ${depthMax} levels deep`);
  const members = json as Record<string, unknown>;
  const message: Record<string, unknown> = {};
  for (const field of type.fieldsArray) {
    const { name, repeated } = field;
    const value = members[name] ?? members[toCamelCase(name)];
    if (value === undefined || value === null) continue;
    if (!repeated) message[name] = readValue(field, value, depth);
    else if (Array.isArray(value)) message[name] = value.map(item => readValue(field, item, depth));
    else throw invalid(name, 'an array');
  }
  return message;
}

function readValue({ name, type, resolvedType }: Field, value: unknown, depth: number): unknown {
  if (resolvedType instanceof protobuf.Type)
    return readMessage(resolvedType, value, name, depth + 1);
  if (resolvedType instanceof protobuf.Enum) {
    const { values } = resolvedType;
    if (typeof value === 'string' && Object.hasOwn(values, value)) return values[value];
    if (Object.values(values).includes(value as number)) return value;
    throw invalid(name, `one of ${Object.keys(values).join(', ')}`);
  }
  if (type === 'bytes') return readBase64(name, value);
  if (type.endsWith('int64')) return readInteger(name, value, type === 'int64');
  const expectedType = type === 'bool' ? 'boolean' : 'string';
  if (typeof value === expectedType) return value;
  throw invalid(name, `a ${expectedType}`);
}

function readBase64(name: string, value: unknown): Buffer {
  // The `base64` command wraps its output in lines.
  const text = typeof value === 'string' ? value.replaceAll(/[\r\n]/g, '') : '?';
  const isValid = base64Pattern.test(text) && text.length % 4 === 0;
  if (!isValid) throw invalid(name, 'a base64 string with padding');
  return Buffer.from(text, 'base64');
}

function readInteger(name: string, value: unknown, isSigned: boolean): object {
  const isInteger =
    Number.isSafeInteger(value) || (typeof value === 'string' && /^-?\d{1,20}$/.test(value));
  const integer = isInteger ? BigInt(value as string) : undefined;
  if (
    integer === undefined ||
    integer !== (isSigned ? BigInt.asIntN : BigInt.asUintN)(64, integer)
  ) {
    throw invalid(name, `a${isSigned ? '' : 'n unsigned'} 64-bit integer`);
  }
  return {
    low: Number(BigInt.asIntN(32, integer)),
    high: Number(BigInt.asIntN(32, integer >> 32n)),
  };
}

/** Converts an encoded response to its JSON form, which omits default values. */
export const toJsonResponse = (type: Type, bytes: Uint8Array): object =>
  writeMessage(type, type.decode(bytes));

function writeMessage(type: Type, message: object): object {
  const json: Record<string, unknown> = {};
  for (const field of type.fieldsArray) {
    const value = (message as Record<string, unknown>)[field.name];
    if (isDefault(value)) continue;
    json[field.name] = field.repeated
      ? (value as unknown[]).map(item => writeValue(field, item))
      : writeValue(field, value);
  }
  return json;
}

function isDefault(value: unknown): boolean {
  const { length, low, high } = (value ?? {}) as Record<string, unknown>;
  return !value || length === 0 || (low === 0 && high === 0);
}

function writeValue({ type, resolvedType }: Field, value: unknown): unknown {
  if (resolvedType instanceof protobuf.Type) return writeMessage(resolvedType, value as object);
  if (resolvedType instanceof protobuf.Enum) return resolvedType.valuesById[value as number];
  if (type === 'bytes') return (value as Buffer).toString('base64');
  return type.endsWith('int64') ? String(value) : value;
}
