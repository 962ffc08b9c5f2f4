import { reopenBackend } from '../backend/create-backend.ts';
import { serveRenewals } from './serve-renewals.ts';

/* Entry point of the thread that renews the job leases of all workers in a process. */

serveRenewals(reopenBackend);
