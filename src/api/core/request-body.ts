import { z } from 'zod';
import { scanJsonInSteps } from '../../common/codec/scan-json.ts';
import type { Steps } from '../../common/steps.ts';
import { jsonDepthMax } from '../../machines/runtime/input-rules.ts';
import { countObjects, parseJsonBodyInSteps, requireObject } from './parse-json.ts';
import { validateInput } from './validate.ts';

/** Describes the request body of a route, and how to parse it. */
export type RequestBody<Value, Schema extends z.ZodType | undefined = z.ZodType | undefined> = {
  /** Undefined for a raw body. */
  readonly schema: Schema;
  /** A valid body, as JSON. */
  readonly example?: string;
  /** True if the client may send one element instead of the array that `schema` describes. */
  readonly acceptsOneElement?: boolean;
  /** True if the client may omit the body. */
  readonly isOptional?: boolean;
  /** The content types that a browser must declare. Undefined allows any. */
  readonly mediaTypes?: MediaTypes;
  readonly getLimit: (bodyMaxBytes: number) => BodyLimit;
  /** Validates the body. Undefined if the value is the bytes. */
  readonly parse?: (bytes: Buffer, mediaType: string) => Steps<ReceivedBody<Value>>;
};

/** A parsed request body and its raw bytes. */
export type ReceivedBody<Value> = { readonly value: Value; readonly bytes: Uint8Array };

export type BodyLimit = {
  readonly maxBytes: number;
  /** The hint to send when the body is too large. */
  readonly hint: string;
};

export type MediaTypes = {
  /** None may match a content type that an HTML form can send. */
  readonly patterns: readonly RegExp[];
  readonly name: string;
  /** The curl flags that send a valid body, for use in a hint. */
  readonly curlFlags: string;
};

export const jsonTypePattern = /^application\/(json|[\w.+-]+\+json)$/;

export const jsonTypes = (example: string, ...otherPatterns: RegExp[]): MediaTypes => ({
  patterns: [jsonTypePattern, ...otherPatterns],
  name: 'JSON',
  curlFlags: `-H 'content-type: application/json' -d '${example}'`,
});

/** The fixed limit for bodies with only a few fields, independent of `bodyMaxBytes`. */
export const smallBodyLimit = (): BodyLimit => ({
  maxBytes: 16 * 1024,
  hint: 'Send only the fields listed in docs/reference/http-api.md.',
});
export const largeBodyLimit = (maxBytes: number): BodyLimit => ({
  maxBytes,
  hint: 'Send smaller batches, or raise limits.bodyMaxBytes in the configuration.',
});

/** Returns the schema of everything that a route accepts as JSON. */
export function getAcceptedSchema(body: RequestBody<unknown> | undefined): z.ZodType | undefined {
  const { schema, acceptsOneElement } = body ?? {};
  return acceptsOneElement && schema instanceof z.ZodArray
    ? z.union([schema.element, schema])
    : schema;
}

/** Accepts any bytes. */
export const binaryBody: RequestBody<Buffer, undefined> = {
  schema: undefined,
  getLimit: largeBodyLimit,
};

type JsonBodyOptions = {
  /** Raises the limit to `bodyMaxBytes`. */
  readonly isLarge?: boolean;
  /** Treats an empty body as `{}`. */
  readonly isOptional?: boolean;
};

/** A JSON body that matches the schema. */
export const jsonBody = <Schema extends z.ZodType>(
  schema: Schema,
  example: string,
  { isLarge = false, isOptional = false }: JsonBodyOptions = {},
): RequestBody<z.output<Schema>, Schema> => ({
  schema,
  example,
  isOptional,
  mediaTypes: jsonTypes(example),
  getLimit: isLarge ? largeBodyLimit : smallBodyLimit,
  *parse(body) {
    if (isOptional && body.length === 0) return { value: validateInput(schema, {}), bytes: body };
    const { value, bytes } = yield* parseJsonBodyInSteps(body);
    return { value: validateInput(schema, value), bytes: isOptional ? body : bytes };
  },
});

export type EntryBatch = {
  readonly count: number;
  /** A JSON array with the entries exactly as the client sent them. */
  readonly data: Uint8Array;
  readonly wasRepaired: boolean;
};

const anyObjectSchema = z.looseObject({});

/** Journal entries. Parsing skips zod because batches can be large and only the bytes are stored. */
const batchBody = (
  schema: z.ZodType,
  example: string,
  readBatch: (body: Uint8Array) => Steps<EntryBatch>,
): RequestBody<EntryBatch> & Required<Pick<RequestBody<EntryBatch>, 'parse' | 'example'>> => ({
  schema,
  example,
  mediaTypes: jsonTypes(example),
  getLimit: largeBodyLimit,
  *parse(bytes) {
    return { value: yield* readBatch(bytes), bytes };
  },
});

/** Counts the entries of an array in one scan. Only a body that fails it is parsed, to repair or explain it. */
function* readObjectArray(body: Uint8Array): Steps<EntryBatch> {
  const scan = yield* scanJsonInSteps(body);
  const isArray = scan.isValid && scan.isArray && scan.depth <= jsonDepthMax;
  if (isArray && scan.elementCount > 0 && scan.firstNonObject === undefined)
    return { count: scan.elementCount, data: body, wasRepaired: false };
  const { bytes, value, wasRepaired } = yield* parseJsonBodyInSteps(body);
  return { count: countObjects(value), data: bytes, wasRepaired };
}

export const objectArrayBody = batchBody(
  z.array(anyObjectSchema).min(1),
  '[{"hello":"world"}]',
  readObjectArray,
);

export const singleObjectBody = batchBody(anyObjectSchema, '{"hello":"world"}', function* (body) {
  const { bytes, value, wasRepaired } = yield* parseJsonBodyInSteps(body);
  requireObject(value);
  const data = Buffer.concat([Buffer.from('['), bytes, Buffer.from(']')]);
  return { count: 1, data, wasRepaired };
});
