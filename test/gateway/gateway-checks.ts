import { checkHealth } from '../client/cluster/health-cases.ts';
import { checkPages } from '../client/pages-check.ts';
import { checkSseResponse } from './event-responses.ts';
import { checkHosts } from './known-hosts.ts';
import {
  checkBounds,
  checkCursors,
  checkFingerprints,
  checkPrevious,
  checkTypes,
} from './told-apart.ts';
import { checkWatchEvents } from './words-check.ts';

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
