import type { ChannelOptions } from '@grpc/grpc-js';
import {
  type Endpoint,
  formatAddress,
  parseHost,
  resolveLocalhost,
} from '../../common/addresses.ts';
import { mebibyte } from '../../common/types.ts';
import { initialConcurrentStreams } from './stream-limiter.ts';

/** The gRPC message size limit. It exceeds any batch with its envelope and all gateway limits. */
export const messageMaxBytes = 32 * mebibyte;

/** A connection is closed after this long without progress: the interval of its pings, and 5 s. */
export const clientSilenceMs = 10_000;
export const serverSilenceMs = 15_000;
/** On a slow link, the reply to a ping can wait for a whole window of data. */
const pingTimeoutMs = 600_000;

/**
 * Options for client channels: fast reconnects (the default backoff grows to two minutes), fast
 * detection of dead peers, and no connection sharing between clients in one process.
 */
export const channelOptions: ChannelOptions = {
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.min_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  'grpc.keepalive_time_ms': 5000,
  'grpc.keepalive_timeout_ms': pingTimeoutMs,
  'grpc.keepalive_permit_without_calls': 1,
  'grpc.use_local_subchannel_pool': 1,
  // Channelz would track every connection and call, but its service is not exposed.
  'grpc.enable_channelz': 0,
  // Traffic within the cluster must not go through `http_proxy`.
  'grpc.enable_http_proxy': 0,
  'grpc.max_receive_message_length': messageMaxBytes,
  'grpc.max_send_message_length': messageMaxBytes,
  // The default window of 64 KiB limits an intercontinental link to about 1 MB/s.
  'grpc-node.flow_control_window': 8 * mebibyte,
};

/**
 * The request size limit; larger commands are chunked. Requests are decoded before they are
 * validated, and 32 MiB could hold millions of empty commands that each become an object.
 */
const requestMaxBytes = 4 * mebibyte;

export const serverOptions: ChannelOptions = {
  'grpc.max_concurrent_streams': initialConcurrentStreams,
  // A gateway sends requests every few seconds, so a connection idle for this long is abandoned.
  'grpc.max_connection_idle_ms': 300_000,
  'grpc.enable_channelz': 0,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': pingTimeoutMs,
  'grpc.max_receive_message_length': requestMaxBytes,
  'grpc.max_send_message_length': messageMaxBytes,
};

export const toGrpcAddress = ({ host, port }: Endpoint): string =>
  formatAddress({ host: resolveLocalhost(parseHost(host) ?? host), port });
