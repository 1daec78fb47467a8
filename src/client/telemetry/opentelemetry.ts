/**
 * What `import { instrument } from 'henge/opentelemetry'` gives: spans and metrics of all clients in this process, by
 * OpenTelemetry's conventions for databases. The app installs @opentelemetry/api, and its SDK decides where they go.
 */

import {
  type Attributes,
  type Histogram,
  type MeterProvider,
  metrics,
  SpanKind,
  SpanStatusCode,
  type TracerProvider,
  trace,
} from '@opentelemetry/api';
import { endpointOf } from '../base/address.js';
import { errorTypeOf, type HengeCommand, watchCommands } from './commands.js';

/** Where `instrument` sends spans and metrics. */
export interface InstrumentOptions {
  /** Default: the globally registered provider. */
  readonly tracerProvider?: TracerProvider | undefined;
  /** Default: the globally registered provider. */
  readonly meterProvider?: MeterProvider | undefined;
}

/** Bounds of the histogram, in seconds, as the conventions require. */
const BOUNDS = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10];

/** Reports all calls until the returned function is called. */
export function instrument(options: InstrumentOptions = {}): () => void {
  const tracer = (options.tracerProvider ?? trace).getTracer('henge');
  let meter: { readonly provider: MeterProvider; readonly durations: Histogram } | undefined;
  return watchCommands((call, seconds) => {
    const attributes = attributesOf(call);
    // The API connects tracers to an SDK that starts later, but not meters. So each call looks the provider up.
    const provider = options.meterProvider ?? metrics.getMeterProvider();
    if (meter?.provider !== provider) meter = { provider, durations: durationsIn(provider) };
    meter.durations.record(seconds, attributes);
    const { command, address, keyCount, startedAt, error } = call;
    // The active context is still the caller's, so the span becomes a child of the caller's span.
    const span = tracer.startSpan(address === undefined ? command : `${command} ${address}`, {
      kind: SpanKind.CLIENT,
      startTime: startedAt,
      attributes:
        keyCount !== undefined && keyCount > 1 ? { ...attributes, 'db.operation.batch.size': keyCount } : attributes,
    });
    if (error !== undefined) {
      span.setStatus({ code: SpanStatusCode.ERROR, message: error instanceof Error ? error.message : String(error) });
    }
    span.end(startedAt + seconds * 1_000);
  });
}

function durationsIn(provider: MeterProvider): Histogram {
  return provider.getMeter('henge').createHistogram('db.client.operation.duration', {
    description: 'Duration of database client operations.',
    unit: 's',
    advice: { explicitBucketBoundaries: BOUNDS },
  });
}

function attributesOf({ command, address, error }: HengeCommand): Attributes {
  const attributes: Attributes = { 'db.system.name': 'henge', 'db.operation.name': command };
  if (error !== undefined) attributes['error.type'] = errorTypeOf(error);
  if (address === undefined) return attributes;
  const endpoint = endpointOf(address);
  if ('path' in endpoint) return { ...attributes, 'server.address': endpoint.path };
  return { ...attributes, 'server.address': endpoint.host, 'server.port': endpoint.port };
}
