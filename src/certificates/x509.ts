/**
 * The X.509 library, which fails to load unless the polyfill for decorator metadata is loaded before it. Import it only from here. If
 * several files import the two, the bundler may put them into different chunks, and load those in the other order.
 */
import 'reflect-metadata';

export * from '@peculiar/x509';
