import { traceMaxBytes } from '../trace.ts';
import { text } from './codecs.ts';

/** The trace context of a journal batch or a job, as JSON. */
export const traceCodec = text({ min: 1, max: traceMaxBytes });
