import { parentPort, workerData } from 'node:worker_threads';
import type { BackendAddress } from './backend.ts';
import { reopenBackend } from './create-backend.ts';
import { LeaseRenewer, type RenewerCommand, type RenewerMessage } from './lease-renewer.ts';

/* Entry point of the thread that renews a worker's job leases. */

const post = (message: RenewerMessage): void => parentPort?.postMessage(message);
const renewer = new LeaseRenewer(reopenBackend(workerData as BackendAddress), post, post);
parentPort?.on('message', (command: RenewerCommand) => renewer.handle(command));
post('ready');
