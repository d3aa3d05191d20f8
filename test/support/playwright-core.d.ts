/** The part of playwright-core that tests use. Its own types need the DOM library, which this project does not load. */
declare module 'playwright-core' {
  export interface Locator {
    textContent(): Promise<string | null>;
    getAttribute(name: string): Promise<string | null>;
    allTextContents(): Promise<string[]>;
    click(): Promise<void>;
    fill(text: string): Promise<void>;
    focus(): Promise<void>;
    count(): Promise<number>;
    waitFor(): Promise<void>;
  }

  export interface Page {
    readonly keyboard: { press(key: string): Promise<void>; type(text: string): Promise<void> };
    goto(url: string): Promise<unknown>;
    reload(): Promise<unknown>;
    goBack(): Promise<unknown>;
    goForward(): Promise<unknown>;
    context(): BrowserContext;
    setContent(html: string): Promise<void>;
    setViewportSize(size: { readonly width: number; readonly height: number }): Promise<void>;
    emulateMedia(media: { readonly colorScheme: 'light' | 'dark' }): Promise<void>;
    url(): string;
    locator(selector: string, options?: { readonly hasText: string | RegExp }): Locator;
    click(selector: string): Promise<void>;
    evaluate(expression: string): Promise<unknown>;
    setDefaultTimeout(ms: number): void;
    on(event: 'console', listener: (message: { type(): string; text(): string }) => void): void;
    on(event: 'pageerror', listener: (error: Error) => void): void;
  }

  export interface BrowserContext {
    newPage(): Promise<Page>;
    cookies(): Promise<unknown[]>;
    setDefaultTimeout(ms: number): void;
    close(): Promise<void>;
  }

  export interface Browser {
    newContext(): Promise<BrowserContext>;
    newPage(options: {
      readonly viewport: { readonly width: number; readonly height: number };
      readonly colorScheme: 'light' | 'dark';
    }): Promise<Page>;
    close(): Promise<void>;
  }

  export const chromium: {
    launch(options: {
      readonly executablePath: string;
      readonly chromiumSandbox: boolean;
      readonly timeout: number;
    }): Promise<Browser>;
  };
}
