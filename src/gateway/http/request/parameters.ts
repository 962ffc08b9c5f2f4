import type { IncomingMessage } from 'node:http';
import { z } from 'zod';
import { integerParam } from '../../../api/core/fields.ts';
import { RequestProblem } from '../../../api/core/problem.ts';
import { validateInput } from '../../../api/core/validate.ts';
import { didYouMean } from '../../../common/errors/did-you-mean.ts';
import type { Exchange } from '../exchange.ts';

const defaultDeadlineMs = 5000;
const deadlineMaxMs = 60_000;
/** The header that sets the request timeout. */
const deadlineHeader = 'X-Deadline-Ms';

/** Reads one part of a request and validates it against a schema. */
type RequestReader<Schema extends z.ZodObject> = (ctx: Exchange) => z.output<Schema>;

/** Maximum length of a query string or header value whose parse result is cached. */
const cacheKeyMaxLength = 200;
const cacheEntriesMax = 100;

/**
 * Caches parse results, because clients send the same few strings repeatedly. Results are shared
 * between requests and must not be modified.
 */
function memoize<Value>(
  getKey: (ctx: Exchange) => string,
  read: (ctx: Exchange) => Value,
): (ctx: Exchange) => Value {
  const cache = new Map<string, Value>();
  return ctx => {
    const text = getKey(ctx);
    const cachedValue = cache.get(text);
    if (cachedValue !== undefined) return cachedValue;
    const value = read(ctx);
    if (text.length > cacheKeyMaxLength) return value;
    if (cache.size >= cacheEntriesMax) cache.clear();
    cache.set(text, value);
    return value;
  };
}

const listFields = (schema: z.ZodObject): string[] => Object.keys(schema.shape);

/** Creates a query string parser that rejects unknown and repeated parameters. */
export function createQueryReader<Schema extends z.ZodObject>(
  schema: Schema,
): RequestReader<Schema> {
  const knownNames = listFields(schema);
  return memoize(
    ctx => ctx.querystring,
    ctx => readQuery(ctx, schema, knownNames),
  );
}

function readQuery<Schema extends z.ZodObject>(
  ctx: Exchange,
  schema: Schema,
  knownNames: readonly string[],
): z.output<Schema> {
  const acceptedParamsHint =
    knownNames.length === 0
      ? `${ctx.path} accepts no parameters`
      : `${ctx.path} accepts ${knownNames.join(', ')}`;
  const values: Record<string, string> = {};
  for (const [name, value] of splitQuery(ctx.querystring)) {
    if (!knownNames.includes(name)) {
      const detail = `unknown parameter ${JSON.stringify(name)}`;
      throw new RequestProblem(
        'badParameter',
        detail + didYouMean(name, knownNames),
        `${acceptedParamsHint}.`,
      );
    }
    if (Object.hasOwn(values, name)) {
      const detail = `the parameter "${name}" is given more than once`;
      throw new RequestProblem('badParameter', detail, 'Send the parameter only once.');
    }
    values[name] = value;
  }
  return validateInput(schema, values, {
    code: 'badParameter',
    describePath: name => `the parameter "${name}"`,
    noun: 'parameter',
    hint: `Correct or omit the parameter; ${acceptedParamsHint}.`,
  });
}

function splitQuery(querystring: string): [name: string, value: string][] {
  const parts = querystring.split('&').filter(part => part !== '');
  return parts.map(part => {
    const index = part.indexOf('=');
    const [name, value] = index < 0 ? [part, ''] : [part.slice(0, index), part.slice(index + 1)];
    return [decodeQueryPart(name), decodeQueryPart(value)];
  });
}

const decodeQueryPart = (text: string): string =>
  percentDecode(text.replaceAll('+', ' '), () => `the query part ${JSON.stringify(text)}`);

/** Decodes percent-encoding. Rejects invalid UTF-8, which lenient decoding would silently alter. */
function percentDecode(text: string, describe: () => string): string {
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    const hint = 'Percent-encode the UTF-8 bytes, and write a literal % as %25.';
    throw new RequestProblem('badParameter', `${describe()} is not percent-encoded UTF-8`, hint);
  }
}

/** Creates a parser for the path parameters that the router captured. */
export function createParamsReader<Schema extends z.ZodObject>(
  schema: Schema,
): RequestReader<Schema> {
  const names = listFields(schema);
  if (names.length === 0) {
    const defaultValues = schema.parse({});
    return () => defaultValues;
  }
  return ctx => {
    const { captures = [] } = ctx;
    const values: Record<string, string> = {};
    for (const [index, name] of names.entries()) {
      values[name] = percentDecode(captures[index] ?? '', () => `the ${name} in the path`);
    }
    return validateInput(schema, values, {
      code: 'badParameter',
      describePath: name => `the ${name} in the path`,
      noun: 'part',
      hint: 'Correct the path.',
    });
  };
}

/** A header's display name and its lowercase key in `req.headers`. */
type Header = { readonly name: string; readonly key: string };
const toHeader = (name: string): Header => ({ name, key: name.toLowerCase() });
const hasHeader = (ctx: Exchange, { key }: Header): boolean => (ctx.req.headers[key] ?? '') !== '';

export const idempotencyHeader = 'Idempotency-Key';
const idempotencyKeyMaxLength = 200;

/** Headers that make a write conditional or idempotent. They must never be silently ignored. */
const guaranteeHeaders = [
  'If-Match',
  'If-None-Match',
  idempotencyHeader,
  'X-Lock',
  'X-Fencing-Token',
].map(toHeader);

/**
 * Creates a header parser. On writes, it rejects headers such as If-Match if the route does not
 * support them.
 */
export function createHeadersReader<Schema extends z.ZodObject>(
  schema: Schema,
  {
    takesIdempotencyKey,
    retryHint = '',
  }: { readonly takesIdempotencyKey: boolean; readonly retryHint?: string | undefined },
): RequestReader<Schema> {
  const names = [...listFields(schema), ...(takesIdempotencyKey ? [idempotencyHeader] : [])];
  const unsupportedHeaders = guaranteeHeaders.filter(({ name }) => !names.includes(name));
  const parseHeaders = createHeaderParser(schema);
  return ctx => {
    if (ctx.method !== 'GET' && ctx.method !== 'HEAD') {
      rejectHeaders(ctx, unsupportedHeaders, retryHint);
      rejectEmptyHeaders(ctx);
    }
    return parseHeaders(ctx);
  };
}

function createHeaderParser<Schema extends z.ZodObject>(schema: Schema): RequestReader<Schema> {
  const headers = listFields(schema).map(toHeader);
  const validateHeaders = (ctx: Exchange): z.output<Schema> => {
    const presentHeaders = headers.filter(header => hasHeader(ctx, header));
    return validateInput(
      schema,
      Object.fromEntries(presentHeaders.map(({ name }) => [name, ctx.get(name)])),
      {
        code: 'badParameter',
        describePath: name => `the header ${name}`,
        noun: 'header',
        hint: 'Correct or omit the header. See docs/reference/http-api.md.',
      },
    );
  };
  /** The cached result for the common case that none of the headers is present. */
  let defaults: z.output<Schema> | undefined;
  return ctx => {
    if (headers.some(header => hasHeader(ctx, header))) return validateHeaders(ctx);
    defaults ??= validateHeaders(ctx);
    return defaults;
  };
}

/**
 * Rejects an empty value in a header such as If-Match. Ignoring the header would drop a guarantee
 * that the client relies on.
 */
function rejectEmptyHeaders(ctx: Exchange): void {
  const name = guaranteeHeaders.find(({ key }) => ctx.req.headers[key] === '')?.name;
  if (name === undefined) return;
  throw new RequestProblem(
    'badParameter',
    `the header ${name} is empty`,
    'Set a value or omit the header.',
  );
}

function rejectHeaders(ctx: Exchange, headers: readonly Header[], retryHint: string): void {
  const name = headers.find(header => hasHeader(ctx, header))?.name;
  if (name === undefined) return;
  const hint =
    name === idempotencyHeader
      ? `Omit the header. ${retryHint}`.trimEnd()
      : `Omit the header; ${ctx.path} does not support this condition.`;
  throw new RequestProblem(
    'badParameter',
    `the header ${name} has no effect on this endpoint`,
    hint,
  );
}

export const idempotencyHeaderSchema = z.object({
  [idempotencyHeader]: z
    .string()
    .max(idempotencyKeyMaxLength, {
      error: `which is longer than ${idempotencyKeyMaxLength} characters: use a UUID`,
    })
    .optional(),
});
const parseIdempotencyHeader = createHeaderParser(idempotencyHeaderSchema);

/** Returns the Idempotency-Key header, which deduplicates retries of a write. */
export const readIdempotencyKey = (ctx: Exchange): string | undefined =>
  parseIdempotencyHeader(ctx)[idempotencyHeader];

export const deadlineHeaderSchema = z.object({
  [deadlineHeader]: integerParam({ min: 1, max: deadlineMaxMs }).default(defaultDeadlineMs),
});
const parseDeadlineHeader = createHeaderParser(deadlineHeaderSchema);

/** Returns the request timeout before validation. `readDeadlineMs` rejects an invalid one later. */
export const peekDeadlineMs = ({ headers }: IncomingMessage): number =>
  Number(headers['x-deadline-ms']) || defaultDeadlineMs;

export const hasExplicitDeadline = (ctx: Pick<Exchange, 'get'>): boolean =>
  ctx.get(deadlineHeader) !== '';

/** Returns the request timeout from X-Deadline-Ms, or the default. */
export const readDeadlineMs = memoize(
  ctx => ctx.get(deadlineHeader),
  ctx => parseDeadlineHeader(ctx)[deadlineHeader],
);
