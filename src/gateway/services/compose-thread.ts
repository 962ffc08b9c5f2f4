import { parentPort, workerData } from 'node:worker_threads';
import { readDocument } from '../../api/services/parse-deployment.ts';

parentPort?.postMessage(readDocument(workerData));
