package highwater.junit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A simulated cluster, which {@code highwater sim serve} runs. It is safe for concurrent use. */
public final class Cluster {
    /** The limit for a start, a stop or a request. */
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    /** The exit code for a fault that never fired. */
    private static final int NOT_FIRED = 10;
    private static final Pattern READY = Pattern.compile("bootstrap\\.servers=(\\S+)\\Rcontrol=(\\S+)\\R");
    private static final HttpClient HTTP =
        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();

    private final long seed;
    private final Path output;
    private final Process process;
    private final String bootstrap;
    private final String control;

    Cluster(Highwater config) throws IOException, InterruptedException {
        String binary = System.getenv().getOrDefault("HIGHWATER_BINARY", "highwater");
        seed = config.seed();
        var command = new ArrayList<>(List.of(binary, "sim", "serve", "--port=0", "--control=0",
            "--nodes=" + config.nodes(), "--seed=" + Long.toUnsignedString(seed)));
        List.of(config.topics()).forEach(topic -> command.add("--topic=" + topic));
        List.of(config.configs()).forEach(entry -> command.add("--set=" + entry));
        output = Files.createTempFile("highwater-", ".log");
        output.toFile().deleteOnExit();
        try {
            process = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile()).start();
        } catch (IOException e) {
            throw new IOException("cannot run " + binary + ": put it on PATH, or set HIGHWATER_BINARY", e);
        }
        Matcher ready = awaitReady();
        bootstrap = ready.group(1);
        control = ready.group(2);
    }

    private Matcher awaitReady() throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (!process.waitFor(10, TimeUnit.MILLISECONDS) && System.nanoTime() - deadline < 0) {
            Matcher ready = READY.matcher(Files.readString(output));
            if (ready.find()) {
                return ready;
            }
        }
        process.destroyForcibly();
        throw new IOException("highwater did not start a cluster: " + Files.readString(output));
    }

    /** Returns the value for bootstrap.servers. */
    public String bootstrap() {
        return bootstrap;
    }

    /**
     * Injects faults such as "kill leader:orders:0 for=2s", and returns without waiting for them.
     *
     * @throws IllegalArgumentException if a fault is invalid, or names a client that has not connected
     */
    public void inject(String... faults) {
        request("POST", "/faults", Duration.ZERO, faults);
    }

    /** Is like {@link #inject}, but the faults may name clients that connect later. */
    public void injectForNewClients(String... faults) {
        request("POST", "/faults?new-clients=true", Duration.ZERO, faults);
    }

    /** Ends the faults that are in effect. */
    public void heal() {
        request("POST", "/heal", Duration.ZERO);
    }

    /**
     * Waits until assertions such as "no-duplicates orders" hold at the same time.
     *
     * @throws AssertionError if they do not within the timeout
     */
    public void require(Duration timeout, String... assertions) {
        request("POST", "/assertions?timeout=" + timeout.toMillis() + "ms", timeout, assertions);
    }

    /** Returns the clients and the state of each fault, as JSON. */
    public String status() {
        return request("GET", "/status", Duration.ZERO);
    }

    /** Returns the timeline as text: the given number of most relevant lines, or all for 0. */
    public String timeline(int limit) {
        return request("GET", "/timeline?limit=" + limit, Duration.ZERO);
    }

    void checkFaults() {
        request("GET", "/faults/check", Duration.ZERO);
    }

    /** Returns a short timeline and the faults that did not fire, and saves the whole timeline as a page. */
    String explain(String name) {
        try {
            String text = "Highwater timeline of " + name + " with seed " + seed + ":\n" + timeline(50);
            try {
                checkFaults();
            } catch (AssertionError notFired) {
                text += notFired.getMessage() + "\n";
            }
            String chosen = System.getenv().getOrDefault("HIGHWATERTEST_ARTIFACTS", "");
            Path directory = chosen.isEmpty() ? Files.createTempDirectory("highwater-") : Path.of(chosen);
            String file = name.substring(0, Math.min(name.length(), 200)).replaceAll("[^\\w.-]+", "_") + ".html";
            Path page = Files.createDirectories(directory).resolve(file);
            Files.writeString(page, request("GET", "/timeline?format=html", Duration.ZERO));
            return text + "Whole timeline: " + page;
        } catch (IOException | UncheckedIOException e) {
            return "The Highwater timeline is not available: " + e;
        }
    }

    /** Stops the cluster, and throws an exception if it could not run or the brokers failed their own checks. */
    void stop() throws IOException, InterruptedException {
        process.destroy();
        try {
            process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } finally {
            process.destroyForcibly();
        }
        int code = process.waitFor();
        if (code != 0 && code != NOT_FIRED) { // The test has reported faults that did not fire.
            String text = Files.readString(output);
            throw new IOException(
                "highwater exited with " + code + ":\n" + text.substring(Math.max(0, text.length() - 4000)));
        }
    }

    private String request(String method, String path, Duration wait, String... lines) {
        var request = HttpRequest.newBuilder(URI.create(control + path)).timeout(TIMEOUT.plus(wait))
            .method(method, HttpRequest.BodyPublishers.ofString(String.join("\n", lines))).build();
        try {
            var response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
            return switch (response.statusCode()) {
                case 200 -> response.body();
                case 400 -> throw new IllegalArgumentException(response.body().strip());
                case 409 -> throw new AssertionError(response.body().strip());
                default -> throw new IllegalStateException(response.body().strip());
            };
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }
}
