import { leaseReadOptions } from '../../common/read-options.ts';
import type { Query } from '../../requests/jobs/calls.ts';
import type { RouteContext } from '../http/context.ts';

/** Runs the reads that accompany a write, on the leader. */
export const createLeaseQuery =
  ({ client }: RouteContext, timeoutMs: number): Query =>
  async (name, fields) =>
    (await client.query(name, fields, leaseReadOptions, timeoutMs)).answer;
