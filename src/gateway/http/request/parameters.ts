import { z } from 'zod';
import { wholeNumber } from '../../../api/core/fields.ts';
import { RequestProblem } from '../../../api/core/problem.ts';
import { shapedBy } from '../../../api/core/validate.ts';
import { suggestion } from '../../../common/errors/did-you-mean.ts';
import type { Exchange } from '../exchange.ts';

const defaultDeadlineMs = 5000;
const deadlineMaxMs = 60_000;
/** The header that sets the request timeout. */
const deadlineHeader = 'X-Deadline-Ms';

/** Reads one part of a request and validates it against a schema. */
type Reader<Shape extends z.ZodObject> = (ctx: Exchange) => z.output<Shape>;

/** Longer strings are not cached. */
const rememberedMaxLength = 200;
const rememberedMax = 100;

/** Caches parse results, because clients repeat a few strings. Requests share the results. */
function remembering<Value>(
  textOf: (ctx: Exchange) => string,
  read: (ctx: Exchange) => Value,
): (ctx: Exchange) => Value {
  const remembered = new Map<string, Value>();
  return ctx => {
    const text = textOf(ctx);
    const known = remembered.get(text);
    if (known !== undefined) return known;
    const value = read(ctx);
    if (text.length > rememberedMaxLength) return value;
    if (remembered.size >= rememberedMax) remembered.clear();
    remembered.set(text, value);
    return value;
  };
}

const namesOf = (shape: z.ZodObject): string[] => Object.keys(shape.shape);

/** Creates a query string parser that rejects unknown and repeated parameters. */
export function queryReader<Shape extends z.ZodObject>(shape: Shape): Reader<Shape> {
  const known = namesOf(shape);
  return remembering(
    ctx => ctx.querystring,
    ctx => readQuery(ctx, shape, known),
  );
}

function readQuery<Shape extends z.ZodObject>(
  ctx: Exchange,
  shape: Shape,
  known: readonly string[],
): z.output<Shape> {
  const takes =
    known.length === 0
      ? `${ctx.path} accepts no parameters`
      : `${ctx.path} accepts ${known.join(', ')}`;
  const values: Record<string, string> = {};
  for (const [name, value] of pairsOf(ctx.querystring)) {
    if (!known.includes(name)) {
      const detail = `unknown parameter ${JSON.stringify(name)}`;
      throw new RequestProblem('badParameter', detail + suggestion(name, known), `${takes}.`);
    }
    if (Object.hasOwn(values, name)) {
      const detail = `the parameter "${name}" is given more than once`;
      throw new RequestProblem('badParameter', detail, 'Send the parameter only once.');
    }
    values[name] = value;
  }
  return shapedBy(shape, values, {
    code: 'badParameter',
    placeOf: name => `the parameter "${name}"`,
    noun: 'parameter',
    hint: `Correct or omit the parameter; ${takes}.`,
  });
}

function pairsOf(querystring: string): [name: string, value: string][] {
  const parts = querystring.split('&').filter(part => part !== '');
  return parts.map(part => {
    const place = part.indexOf('=');
    const [name, value] = place < 0 ? [part, ''] : [part.slice(0, place), part.slice(place + 1)];
    return [decodedQuery(name), decodedQuery(value)];
  });
}

const decodedQuery = (text: string): string =>
  percentDecoded(text.replaceAll('+', ' '), () => `the query part ${JSON.stringify(text)}`);

/** Decodes percent-encoding. Rejects invalid UTF-8, which lenient decoding would silently alter. */
function percentDecoded(text: string, what: () => string): string {
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    const hint = 'Percent-encode the UTF-8 bytes, and write a literal % as %25.';
    throw new RequestProblem('badParameter', `${what()} is not percent-encoded UTF-8`, hint);
  }
}

/** Creates a parser for the path parameters that the router captured. */
export function paramsReader<Shape extends z.ZodObject>(shape: Shape): Reader<Shape> {
  const names = namesOf(shape);
  if (names.length === 0) {
    const none = shape.parse({});
    return () => none;
  }
  return ctx => {
    const { captures = [] } = ctx;
    const values: Record<string, string> = {};
    for (const [place, name] of names.entries()) {
      values[name] = percentDecoded(captures[place] ?? '', () => `the ${name} in the path`);
    }
    return shapedBy(shape, values, {
      code: 'badParameter',
      placeOf: name => `the ${name} in the path`,
      noun: 'part',
      hint: 'Correct the path.',
    });
  };
}

/** A header's display name and its lowercase key in `req.headers`. */
type Header = { readonly name: string; readonly key: string };
const headerOf = (name: string): Header => ({ name, key: name.toLowerCase() });
const isGiven = (ctx: Exchange, { key }: Header): boolean => (ctx.req.headers[key] ?? '') !== '';

export const idempotencyHeader = 'Idempotency-Key';
const idempotencyKeyMaxLength = 200;

/** Headers that request a guarantee for a write. They must never be silently ignored. */
const promisingHeaders = [
  'If-Match',
  'If-None-Match',
  idempotencyHeader,
  'X-Lock',
  'X-Fencing-Token',
].map(headerOf);

/** Creates a header parser. On writes, it rejects guarantee headers the route does not support. */
export function headersReader<Shape extends z.ZodObject>(
  shape: Shape,
  { takesIdempotencyKey }: { readonly takesIdempotencyKey: boolean },
): Reader<Shape> {
  const names = [...namesOf(shape), ...(takesIdempotencyKey ? [idempotencyHeader] : [])];
  const meaningless = promisingHeaders.filter(({ name }) => !names.includes(name));
  const pick = headerPicker(shape);
  return ctx => {
    if (ctx.method !== 'GET' && ctx.method !== 'HEAD') {
      refuseAny(ctx, meaningless);
      refuseEmpty(ctx);
    }
    return pick(ctx);
  };
}

function headerPicker<Shape extends z.ZodObject>(shape: Shape): Reader<Shape> {
  const headers = namesOf(shape).map(headerOf);
  const read = (ctx: Exchange): z.output<Shape> => {
    const given = headers.filter(header => isGiven(ctx, header));
    return shapedBy(shape, Object.fromEntries(given.map(({ name }) => [name, ctx.get(name)])), {
      code: 'badParameter',
      placeOf: name => `the header ${name}`,
      noun: 'header',
      hint: 'Correct or omit the header. See docs/reference/http-api.md.',
    });
  };
  /** The cached result for the common case that none of the headers is present. */
  let ofNone: z.output<Shape> | undefined;
  return ctx => {
    if (headers.some(header => isGiven(ctx, header))) return read(ctx);
    ofNone ??= read(ctx);
    return ofNone;
  };
}

/** Rejects an empty guarantee header, because the client would wrongly rely on it. */
function refuseEmpty(ctx: Exchange): void {
  const name = promisingHeaders.find(({ key }) => ctx.req.headers[key] === '')?.name;
  if (name === undefined) return;
  throw new RequestProblem(
    'badParameter',
    `the header ${name} is empty`,
    'Set a value or omit the header.',
  );
}

function refuseAny(ctx: Exchange, headers: readonly Header[]): void {
  const name = headers.find(header => isGiven(ctx, header))?.name;
  if (name === undefined) return;
  const hint =
    name === idempotencyHeader
      ? 'Omit the header; this request is safe to retry without it.'
      : `Omit the header; ${ctx.path} does not support this condition.`;
  throw new RequestProblem(
    'badParameter',
    `the header ${name} has no effect on this endpoint`,
    hint,
  );
}

const pickIdempotencyKey = headerPicker(
  z.object({
    [idempotencyHeader]: z
      .string()
      .max(idempotencyKeyMaxLength, {
        error: `which is longer than ${idempotencyKeyMaxLength} characters: use a UUID`,
      })
      .optional(),
  }),
);

/** Returns the Idempotency-Key header, which deduplicates retries of a write. */
export const idempotencyKeyOf = (ctx: Exchange): string | undefined =>
  pickIdempotencyKey(ctx)[idempotencyHeader];

const pickDeadline = headerPicker(
  z.object({
    [deadlineHeader]: wholeNumber({ min: 1, max: deadlineMaxMs }).default(defaultDeadlineMs),
  }),
);

/** Returns the request timeout from X-Deadline-Ms, or the default. */
export const deadlineMsOf = remembering(
  ctx => ctx.get(deadlineHeader),
  ctx => pickDeadline(ctx)[deadlineHeader],
);
