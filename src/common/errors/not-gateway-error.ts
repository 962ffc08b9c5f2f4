import { ClusterError } from './cluster-error.ts';

/** Another program has responded: the URL is wrong, or a proxy has no route to the gateway yet. */
export class NotGatewayError extends ClusterError {}
