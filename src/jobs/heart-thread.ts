import { parentPort, workerData } from 'node:worker_threads';
import type { DoorAddress } from './door.ts';
import { Heart, type RenewerMessage, type ToHeart } from './heart.ts';
import { reopen } from './open-door.ts';

/* The thread in which the heart of a worker beats. */

const post = (message: RenewerMessage): void => parentPort?.postMessage(message);
const heart = new Heart(reopen(workerData as DoorAddress), post, post);
parentPort?.on('message', (word: ToHeart) => heart.hear(word));
post('ready');
