import { checkWatchEvents } from '../api/watch-event-checks.ts';
import { checkHealth } from '../client/cluster/health-cases.ts';
import { checkPages } from '../client/read/journal-page-check.ts';
import { checkHosts } from './http/guards/host-checks.ts';
import { checkSseResponse } from './http/sse-response-checks.ts';
import {
  checkBounds,
  checkCursors,
  checkFingerprints,
  checkPrevious,
  checkTypes,
} from './request-checks.ts';

/** Runs the gateway checks that need no cluster. Returns the first failure. */
export const checkGateway = (): string | undefined =>
  checkHosts() ??
  checkPages() ??
  checkHealth() ??
  checkWatchEvents() ??
  checkSseResponse() ??
  checkFingerprints() ??
  checkCursors() ??
  checkTypes() ??
  checkBounds() ??
  checkPrevious();
