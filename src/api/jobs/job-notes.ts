import { z } from 'zod';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { traceMaxBytes } from '../../common/trace.ts';
import { errorDetailsMaxBytes } from '../../machines/jobs/notes.ts';
import { serializeWithinLimit } from '../core/raw-json.ts';

/* A job's diagnostic data: its trace context, and the stacks and causes of its errors. */

/** The headers of a trace context, such as `traceparent`. It is stored as JSON. */
export const traceSchema = z
  .record(z.string(), z.string({ error: 'expected a string' }), {
    error: 'expected an object such as {"traceparent":"00-..."}',
  })
  .refine(trace => Buffer.byteLength(JSON.stringify(trace)) <= traceMaxBytes, {
    error: `expected at most ${traceMaxBytes} bytes as JSON`,
  });

export const errorDetailsFields = {
  stack: z.string({ error: 'expected a string' }).optional(),
  causes: z
    .array(z.string({ error: 'expected a string' }), { error: 'expected an array of strings' })
    .optional(),
};
const errorDetailsSchema = z.object(errorDetailsFields);
export type ErrorDetails = z.output<typeof errorDetailsSchema>;

/** Returns undefined if there are no details. Throws `tooLarge`. */
export const serializeErrorDetails = ({ stack, causes }: ErrorDetails): ByteString | undefined =>
  (stack ?? causes) === undefined
    ? undefined
    : serializeWithinLimit(
        { stack, causes },
        { maxBytes: errorDetailsMaxBytes, fieldName: 'the JSON of "stack" and "causes"' },
      );

export const parseErrorDetails = (json: Uint8Array | undefined): ErrorDetails =>
  (json && parseStored(errorDetailsSchema, Buffer.from(json).toString())) ?? {};

/** Returns the `trace` member of a job's response, if the job has a trace context. */
export function toTraceBody(json: string | undefined): {
  readonly trace?: Readonly<Record<string, string>>;
} {
  const trace = json === undefined ? undefined : parseStored(traceSchema, json);
  return trace === undefined ? {} : { trace };
}

/** A gRPC client can store notes of any shape. Responses omit those of another shape. */
function parseStored<Value>(schema: z.ZodType<Value>, json: string): Value | undefined {
  try {
    return schema.parse(JSON.parse(json));
  } catch {
    return undefined;
  }
}
