import { RequestProblem } from '../../../api/core/problem.ts';
import {
  type ReceivedBody,
  type RequestBody,
  smallBodyLimit,
} from '../../../api/core/request-body.ts';
import type { Exchange } from '../exchange.ts';
import { checkCsrf, getMediaType, requireContentType } from '../guards/origin-check.ts';
import { computeInSlices } from './compute.ts';
import { readBody } from './read-body.ts';

/** Checks, reads and parses the body of a request. */
export async function receiveBody(
  ctx: Exchange,
  { isOptional, mediaTypes, getLimit, parse }: RequestBody<unknown>,
  bodyMaxBytes: number,
): Promise<ReceivedBody<unknown>> {
  if (isOptional) checkCsrf(ctx);
  else requireContentType(ctx, mediaTypes);
  const bytes = await readBody(ctx, getLimit(bodyMaxBytes));
  if (isOptional && bytes.length > 0) requireContentType(ctx, mediaTypes);
  if (parse === undefined) return { value: bytes, bytes };
  return computeInSlices(ctx, bytes.length, parse(bytes, getMediaType(ctx)));
}

const noBody = { value: undefined, bytes: Buffer.alloc(0) };

/** Rejects any non-empty body, because the client would assume that it had an effect. */
export async function receiveNoBody(ctx: Exchange): Promise<ReceivedBody<undefined>> {
  checkCsrf(ctx);
  const hasBody = Number(ctx.get('Content-Length')) > 0 || ctx.get('Transfer-Encoding') !== '';
  if (!hasBody || (await isEmptyBody(ctx))) return noBody;
  const detail = `${ctx.method} ${ctx.path} does not accept a body`;
  throw new RequestProblem('badBody', detail, 'Omit the body and use query parameters.');
}

/** Reads the body. `{}` counts as empty, because many HTTP clients send it by default. */
async function isEmptyBody(ctx: Exchange): Promise<boolean> {
  try {
    const text = (await readBody(ctx, smallBodyLimit())).toString().trim();
    return text === '' || /^\{\s*\}$/.test(text);
  } catch (error) {
    if (error instanceof RequestProblem && error.code === 'tooLarge') return false;
    throw error;
  }
}
