import { z } from 'zod';
import { RequestProblem } from '../../../api/core/problem.ts';
import { shapedBy } from '../../../api/core/validate.ts';
import type { Exchange } from '../exchange.ts';
import { requireDeliberate, requireJson } from '../guards/origin-check.ts';
import { countObjects, type ParsedBody, parseJsonBody, requireObject } from './parse-json.ts';
import { type BodyLimit, readBody } from './read-body.ts';

/** A parsed request body and its raw bytes. */
export type Sent<Body> = { readonly value: Body; readonly bytes: Uint8Array };

/** Reads and validates the request body of a route. */
export type BodyRule<Body> = {
  /** The schema, for describing the API. Undefined for an empty or raw body. */
  readonly shape: z.ZodType | undefined;
  read(ctx: Exchange, bodyMaxBytes: number): Promise<Sent<Body>>;
};

const noBytes = Buffer.alloc(0);

/** The fixed limit for bodies with only a few fields, independent of `bodyMaxBytes`. */
const smallBody: BodyLimit = {
  maxBytes: 16 * 1024,
  hint: 'Send only the fields listed in docs/reference/http-api.md.',
};
export const largeBody = (maxBytes: number): BodyLimit => ({
  maxBytes,
  hint: 'Send smaller batches, or raise limits.bodyMaxBytes in the configuration.',
});
/** Formats the curl flags that send `example` as JSON. */
export const flagsOf = (example: string): string =>
  `-H 'content-type: application/json' -d '${example}'`;

/** Rejects any non-empty body, because the client would assume that it had an effect. */
export const noBody: BodyRule<undefined> = {
  shape: undefined,
  async read(ctx) {
    requireDeliberate(ctx);
    const hasBody = Number(ctx.get('Content-Length')) > 0 || ctx.get('Transfer-Encoding') !== '';
    if (!hasBody || (await isEmptyBody(ctx))) return { value: undefined, bytes: noBytes };
    const detail = `${ctx.method} ${ctx.path} does not accept a body`;
    throw new RequestProblem('badBody', detail, 'Omit the body and use query parameters.');
  },
};

/** Reads the body. `{}` counts as empty, because many HTTP clients send it by default. */
async function isEmptyBody(ctx: Exchange): Promise<boolean> {
  try {
    const text = (await readBody(ctx, smallBody)).toString().trim();
    return text === '' || /^\{\s*\}$/.test(text);
  } catch (error) {
    if (error instanceof RequestProblem && error.code === 'tooLarge') return false;
    throw error;
  }
}

/** Accepts any body and returns its bytes unchanged. */
export const anyBytes: BodyRule<Buffer> = {
  shape: undefined,
  async read(ctx, bodyMaxBytes) {
    const bytes = await readBody(ctx, largeBody(bodyMaxBytes));
    return { value: bytes, bytes };
  },
};

/** Reads a JSON body that matches the schema. `isLarge` raises the limit to `bodyMaxBytes`. */
export const jsonBody = <Shape extends z.ZodType>(
  shape: Shape,
  example: string,
  { isLarge = false } = {},
): BodyRule<z.output<Shape>> => ({
  shape,
  async read(ctx, bodyMaxBytes) {
    requireJson(ctx, flagsOf(example));
    const body = await readBody(ctx, isLarge ? largeBody(bodyMaxBytes) : smallBody);
    const { value, bytes } = parseJsonBody(body);
    return { value: shapedBy(shape, value), bytes };
  },
});

/** Like `jsonBody`, but treats an empty body as `{}`. */
export const optionalJsonBody = <Shape extends z.ZodType>(
  shape: Shape,
  example: string,
): BodyRule<z.output<Shape>> => ({
  shape,
  async read(ctx) {
    requireDeliberate(ctx);
    const bytes = await readBody(ctx, smallBody);
    if (bytes.length > 0) requireJson(ctx, flagsOf(example));
    const value = shapedBy(shape, bytes.length === 0 ? {} : parseJsonBody(bytes).value);
    return { value, bytes };
  },
});

export type Batch = {
  readonly count: number;
  /** A JSON array with the entries exactly as the client sent them. */
  readonly data: Uint8Array;
  readonly wasMended: boolean;
};

const anyObject = z.looseObject({});

/** Reads journal entries. Skips zod because batches can be large and only the bytes are stored. */
const batchBody = (
  shape: z.ZodType,
  example: string,
  batchOf: (body: ParsedBody) => Batch,
): BodyRule<Batch> => ({
  shape,
  async read(ctx, bodyMaxBytes) {
    requireJson(ctx, flagsOf(example));
    const bytes = await readBody(ctx, largeBody(bodyMaxBytes));
    return { value: batchOf(parseJsonBody(bytes)), bytes };
  },
});

export const manyObjects = batchBody(
  z.array(anyObject).min(1),
  '[{"hello":"world"}]',
  ({ bytes, value, wasMended }) => ({ count: countObjects(value), data: bytes, wasMended }),
);

export const oneObject = batchBody(
  anyObject,
  '{"hello":"world"}',
  ({ bytes, value, wasMended }) => {
    requireObject(value);
    const data = Buffer.concat([Buffer.from('['), bytes, Buffer.from(']')]);
    return { count: 1, data, wasMended };
  },
);
