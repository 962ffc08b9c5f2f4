import { z } from 'zod';
import { RequestProblem } from '../../../api/core/problem.ts';
import { shapedBy } from '../../../api/core/validate.ts';
import type { Exchange } from '../exchange.ts';
import { requireDeliberate, requireJson } from '../guards/origin-check.ts';
import { countObjects, type ParsedBody, parseJsonBody, requireObject } from './parse-json.ts';
import { type BodyLimit, readBody } from './read-body.ts';

/** A body, and the bytes that it was written with. */
export type Sent<Body> = { readonly value: Body; readonly bytes: Uint8Array };

/** What a route takes as its body. */
export type BodyRule<Body> = {
  /** For whoever describes the interface; undefined: none, or any bytes. */
  readonly shape: z.ZodType | undefined;
  read(ctx: Exchange, bodyMaxBytes: number): Promise<Sent<Body>>;
};

const noBytes = Buffer.alloc(0);

/** A few fields are never longer, whatever the configuration allows. */
const smallBody: BodyLimit = {
  maxBytes: 16 * 1024,
  hint: 'Leave away what does not belong there; docs/http.md shows every field.',
};
export const largeBody = (maxBytes: number): BodyLimit => ({
  maxBytes,
  hint: 'Send smaller batches, or raise limits.bodyMaxBytes in the configuration.',
});
/** The flags with which curl sends such a body. */
export const flagsOf = (example: string): string =>
  `-H 'content-type: application/json' -d '${example}'`;

/** The route takes none: what is sent would be thought to mean something. */
export const noBody: BodyRule<undefined> = {
  shape: undefined,
  async read(ctx) {
    requireDeliberate(ctx);
    const hasBody = Number(ctx.get('Content-Length')) > 0 || ctx.get('Transfer-Encoding') !== '';
    if (!hasBody || (await isEmptyBody(ctx))) return { value: undefined, bytes: noBytes };
    const detail = `${ctx.method} ${ctx.path} takes no body`;
    throw new RequestProblem('badBody', detail, 'Leave it out; parameters go behind a "?".');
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

/** Any bytes, kept as they came. */
export const anyBytes: BodyRule<Buffer> = {
  shape: undefined,
  async read(ctx, bodyMaxBytes) {
    const bytes = await readBody(ctx, largeBody(bodyMaxBytes));
    return { value: bytes, bytes };
  },
};

/** One JSON text of that shape. With `isLarge` it may be as large as a put. */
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

/** The same, or nothing at all, which stands for `{}`. */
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
  /** A JSON array, byte for byte as it was written. */
  readonly data: Uint8Array;
  readonly wasMended: boolean;
};

const anyObject = z.looseObject({});

/** Objects are checked by hand: they may be many, and their bytes are kept. */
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
