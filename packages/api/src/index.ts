export { formatListenAddress } from './listen/listen-address.ts';
export type { InheritedSocket } from './listen/listener.ts';
export { createApiServer } from './server.ts';
export type { ApiServer, ApiServerOptions } from './server.ts';
