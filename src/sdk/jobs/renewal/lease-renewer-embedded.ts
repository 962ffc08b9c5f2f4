import { HttpBackend } from '../backend/http-backend.ts';
import { serveRenewals } from './serve-renewals.ts';

/*
 * Entry point of the renewal thread in a user's bundle. It is embedded as text, so it leaves out
 * gRPC, which would add over a megabyte to every bundle.
 */

serveRenewals(address => {
  if (address.type === 'http') return new HttpBackend(address.urls, address.access);
  throw new Error(
    'in a bundle it cannot use gRPC; use gateway URLs, or mark gossip-raft as external',
  );
});
