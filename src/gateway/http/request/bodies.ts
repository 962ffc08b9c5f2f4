import { z } from 'zod';
import {
  countObjects,
  type ParsedBody,
  parseJsonBody,
  parseJsonBodyInSteps,
  requireObject,
} from '../../../api/core/parse-json.ts';
import { RequestProblem } from '../../../api/core/problem.ts';
import { validateInput } from '../../../api/core/validate.ts';
import { jsonStepBytes } from '../../../common/codec/split-json-array.ts';
import type { Steps } from '../../../common/steps.ts';
import type { Exchange } from '../exchange.ts';
import { checkCsrf, requireJson } from '../guards/origin-check.ts';
import { computeInSlices } from './compute.ts';
import { type BodyLimit, readBody } from './read-body.ts';

/** A parsed request body and its raw bytes. */
export type ReceivedBody<Body> = { readonly value: Body; readonly bytes: Uint8Array };

/** Reads and validates the request body of a route. */
export type BodyReader<Body> = {
  /** The schema, for describing the API. Undefined for an empty or raw body. */
  readonly schema: z.ZodType | undefined;
  /** A valid body, as JSON. */
  readonly example?: string;
  /** True if the client may send one element instead of the array that `schema` describes. */
  readonly acceptsOneElement?: boolean;
  /** True if the client may omit the body. */
  readonly isOptional?: boolean;
  read(ctx: Exchange, bodyMaxBytes: number): Promise<ReceivedBody<Body>>;
};

const emptyBuffer = Buffer.alloc(0);

/** The fixed limit for bodies with only a few fields, independent of `bodyMaxBytes`. */
const smallBodyLimit: BodyLimit = {
  maxBytes: 16 * 1024,
  hint: 'Send only the fields listed in docs/reference/http-api.md.',
};
export const largeBodyLimit = (maxBytes: number): BodyLimit => ({
  maxBytes,
  hint: 'Send smaller batches, or raise limits.bodyMaxBytes in the configuration.',
});
/** Formats the curl flags that send `example` as JSON. */
export const formatCurlFlags = (example: string): string =>
  `-H 'content-type: application/json' -d '${example}'`;

/** Returns the schema of everything that a reader accepts as JSON. */
export const getAcceptedSchema = ({
  schema,
  acceptsOneElement,
}: BodyReader<unknown>): z.ZodType | undefined =>
  acceptsOneElement && schema instanceof z.ZodArray ? z.union([schema.element, schema]) : schema;

/** Rejects any non-empty body, because the client would assume that it had an effect. */
export const noBodyReader: BodyReader<undefined> = {
  schema: undefined,
  async read(ctx) {
    checkCsrf(ctx);
    const hasBody = Number(ctx.get('Content-Length')) > 0 || ctx.get('Transfer-Encoding') !== '';
    if (!hasBody || (await isEmptyBody(ctx))) return { value: undefined, bytes: emptyBuffer };
    const detail = `${ctx.method} ${ctx.path} does not accept a body`;
    throw new RequestProblem('badBody', detail, 'Omit the body and use query parameters.');
  },
};

/** Reads the body. `{}` counts as empty, because many HTTP clients send it by default. */
async function isEmptyBody(ctx: Exchange): Promise<boolean> {
  try {
    const text = (await readBody(ctx, smallBodyLimit)).toString().trim();
    return text === '' || /^\{\s*\}$/.test(text);
  } catch (error) {
    if (error instanceof RequestProblem && error.code === 'tooLarge') return false;
    throw error;
  }
}

/** Accepts any body and returns its bytes unchanged. */
export const binaryBody: BodyReader<Buffer> = {
  schema: undefined,
  async read(ctx, bodyMaxBytes) {
    const bytes = await readBody(ctx, largeBodyLimit(bodyMaxBytes));
    return { value: bytes, bytes };
  },
};

type JsonBodyOptions<Body> = {
  /** Raises the limit to `bodyMaxBytes`. */
  readonly isLarge?: boolean;
  /** Validates like the schema. Needed if the schema allows more than about 10,000 objects. */
  readonly validateInSteps?: (value: unknown) => Steps<Body>;
};

/** Reads a JSON body that matches the schema. */
export const jsonBody = <Schema extends z.ZodType>(
  schema: Schema,
  example: string,
  { isLarge = false, validateInSteps }: JsonBodyOptions<z.output<Schema>> = {},
): BodyReader<z.output<Schema>> => ({
  schema,
  example,
  async read(ctx, bodyMaxBytes) {
    requireJson(ctx, formatCurlFlags(example));
    const body = await readBody(ctx, isLarge ? largeBodyLimit(bodyMaxBytes) : smallBodyLimit);
    return computeInSlices(ctx, body.length, parseAndValidate(body, schema, validateInSteps));
  },
});

function* parseAndValidate<Schema extends z.ZodType>(
  body: Uint8Array,
  schema: Schema,
  validateInSteps: JsonBodyOptions<z.output<Schema>>['validateInSteps'],
): Steps<ReceivedBody<z.output<Schema>>> {
  const { value, bytes } = yield* parseJsonBodyInSteps(body);
  if (validateInSteps === undefined || body.length <= jsonStepBytes)
    return { value: validateInput(schema, value), bytes };
  return { value: yield* validateInSteps(value), bytes };
}

/** Like `jsonBody`, but treats an empty body as `{}`. */
export const optionalJsonBody = <Schema extends z.ZodType>(
  schema: Schema,
  example: string,
): BodyReader<z.output<Schema>> => ({
  schema,
  example,
  isOptional: true,
  async read(ctx) {
    checkCsrf(ctx);
    const bytes = await readBody(ctx, smallBodyLimit);
    if (bytes.length > 0) requireJson(ctx, formatCurlFlags(example));
    const value = validateInput(schema, bytes.length === 0 ? {} : parseJsonBody(bytes).value);
    return { value, bytes };
  },
});

export type EntryBatch = {
  readonly count: number;
  /** A JSON array with the entries exactly as the client sent them. */
  readonly data: Uint8Array;
  readonly wasRepaired: boolean;
};

const anyObjectSchema = z.looseObject({});

/** Reads journal entries. Skips zod because batches can be large and only the bytes are stored. */
const batchBody = (
  schema: z.ZodType,
  example: string,
  toBatch: (body: ParsedBody) => EntryBatch,
): BodyReader<EntryBatch> => ({
  schema,
  example,
  async read(ctx, bodyMaxBytes) {
    requireJson(ctx, formatCurlFlags(example));
    const bytes = await readBody(ctx, largeBodyLimit(bodyMaxBytes));
    const parsed = computeInSlices(ctx, bytes.length, parseJsonBodyInSteps(bytes));
    return { value: toBatch(parsed instanceof Promise ? await parsed : parsed), bytes };
  },
});

export const objectArrayBody = batchBody(
  z.array(anyObjectSchema).min(1),
  '[{"hello":"world"}]',
  ({ bytes, value, wasRepaired }) => ({ count: countObjects(value), data: bytes, wasRepaired }),
);

export const singleObjectBody = batchBody(
  anyObjectSchema,
  '{"hello":"world"}',
  ({ bytes, value, wasRepaired }) => {
    requireObject(value);
    const data = Buffer.concat([Buffer.from('['), bytes, Buffer.from(']')]);
    return { count: 1, data, wasRepaired };
  },
);
