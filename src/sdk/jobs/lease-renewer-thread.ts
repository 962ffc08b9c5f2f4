import { parentPort, workerData } from 'node:worker_threads';
import type { DoorAddress } from './backend.ts';
import { reopen } from './create-backend.ts';
import { Heart, type RenewerMessage, type ToHeart } from './lease-renewer.ts';

/* Entry point of the thread that renews a worker's job leases. */

const post = (message: RenewerMessage): void => parentPort?.postMessage(message);
const heart = new Heart(reopen(workerData as DoorAddress), post, post);
parentPort?.on('message', (word: ToHeart) => heart.hear(word));
post('ready');
