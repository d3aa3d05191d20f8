import type { MetricRegistry } from '../../../webhook/metrics/registry.ts';

export class ReadApiMetrics {
  readonly requests;
  readonly authentications;
  readonly streams;

  constructor(registry: MetricRegistry) {
    this.requests = registry.counter(
      'lockwarden_read_api_requests_total',
      'Requests to the read API, by resource (rejections, locks, other) and HTTP status.',
      'resource',
      'code',
    );
    this.authentications = registry.counter(
      'lockwarden_read_api_authentications_total',
      'Attempts to authenticate to the read API.',
      'outcome',
    );
    this.streams = registry.gauge('lockwarden_read_api_streams', 'Live streams of the read API.');
  }
}
