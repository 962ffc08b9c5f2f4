import type { IncomingHttpHeaders } from 'node:http';
import { shareableRoutes, sharedCallsHeader } from '../../api/core/shared-calls.ts';
import { system } from '../../common/platform/system.ts';
import type { Attempt } from './attempt.ts';

type Request = { readonly key?: string; readonly path: string; readonly body?: string | undefined };

/** A call with more characters travels alone, so that its upload delays no other. */
const sharedCallMaxLength = 8 * 1024;
/** How long calls travel alone after an endpoint has refused a shared request. */
const refusalPauseMs = 60_000;
/** How long a route's reads travel alone after one was too large, and so had to run twice. */
const largeReadPauseMs = 5000;
/** A header would trim or refuse any other key, and a retry sends the key as a header. */
const plainKeyPattern = /^[!-~]*$/;

const headerKey = sharedCallsHeader.toLowerCase();

/** Decides which calls may share a request, and at which endpoints. */
export class SharingPolicy {
  /** From when each route may share, on the clock of `system.now()`. */
  readonly #routes = new Map<string | undefined, number>(shareableRoutes.map(key => [key, 0]));
  /** The same for each endpoint that has offered it. */
  readonly #endpoints = new Map<string, number>();

  /** Returns the number of characters in a call, or undefined if it must travel alone. */
  measure(
    { key, path, body = '' }: Request,
    { isShareable, idempotencyKey = '' }: Attempt,
  ): number | undefined {
    if (!isShareable || !hasPassed(this.#routes.get(key))) return undefined;
    const length = path.length + body.length + idempotencyKey.length;
    return length <= sharedCallMaxLength && plainKeyPattern.test(idempotencyKey)
      ? length
      : undefined;
  }

  isAcceptedBy(url: string): boolean {
    return hasPassed(this.#endpoints.get(url));
  }

  recordResponse(url: string, headers: IncomingHttpHeaders): void {
    if (headerKey in headers && !this.#endpoints.has(url)) this.#endpoints.set(url, 0);
  }

  recordRefusal(url: string): void {
    this.#endpoints.set(url, system.now() + refusalPauseMs);
  }

  recordLargeRead({ key }: Request): void {
    this.#routes.set(key, system.now() + largeReadPauseMs);
  }
}

const hasPassed = (timeMs: number | undefined): boolean =>
  timeMs !== undefined && system.now() >= timeMs;
