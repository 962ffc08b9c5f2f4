import { createRequire } from 'node:module';
import {
  type Context,
  context,
  propagation,
  ROOT_CONTEXT,
  type SpanContext,
  type Tracer,
  trace,
} from '@opentelemetry/api';

const require = createRequire(import.meta.url);

/** Registers the context manager and the W3C propagators, as OpenTelemetry's Node.js SDK does. */
export function registerOpenTelemetry(): void {
  const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
  const core = require('@opentelemetry/core');
  const propagators = [new core.W3CTraceContextPropagator(), new core.W3CBaggagePropagator()];
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new core.CompositePropagator({ propagators }));
}

type FinishedSpan = {
  readonly name: string;
  readonly parentSpanContext?: SpanContext;
  spanContext(): SpanContext;
};

/** Returns a tracer of OpenTelemetry's own SDK, and the exporter that collects its spans. */
export function createTracer(): {
  tracer: Tracer;
  exporter: { getFinishedSpans(): FinishedSpan[] };
} {
  const sdk = require('@opentelemetry/sdk-trace');
  const exporter = new sdk.InMemorySpanExporter();
  const spanProcessors = [new sdk.SimpleSpanProcessor({ exporter })];
  return { tracer: new sdk.TracerProvider({ spanProcessors }).getTracer('test'), exporter };
}

/** Runs a function inside a span of the trace whose ID repeats `digit`. */
export function inTrace<Result>(digit: string, run: () => Result, user = 'ada'): Result {
  const span = { traceId: digit.repeat(32), spanId: digit.repeat(16), traceFlags: 1 };
  const baggage = propagation.createBaggage({ user: { value: user } });
  const active: Context = propagation.setBaggage(trace.setSpanContext(ROOT_CONTEXT, span), baggage);
  return context.with(active, run);
}

/** Returns the first digit of the active trace's ID, and the user in its baggage. */
export const describeActiveTrace = (): string =>
  `${trace.getSpanContext(context.active())?.traceId[0]} ${propagation.getActiveBaggage()?.getEntry('user')?.value}`;
