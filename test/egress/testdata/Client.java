import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.Socket;
import java.security.Security;
import java.util.HashMap;
import java.util.Map;

/** Sends an HTTP request for each line of input, and prints "ok" or the error. A line has a host's first label and the IP version. */
public class Client {
    private static final Map<String, Socket> kept = new HashMap<>();

    public static void main(String[] arguments) throws IOException {
        // The JVM then resolves each name once, as it does under a security manager.
        Security.setProperty("networkaddress.cache.ttl", "-1");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            try {
                run(line);
                System.out.println("ok");
            } catch (IOException e) {
                System.out.println("failed: " + e);
            }
        }
    }

    /** Opens a new connection for each request to "api", and keeps the connections to other hosts. */
    private static void run(String line) throws IOException {
        if (line.startsWith("api ")) {
            try (Socket socket = connect(line)) {
                get(socket);
            }
            return;
        }
        if (!kept.containsKey(line)) {
            kept.put(line, connect(line));
        }
        get(kept.get(line));
    }

    private static Socket connect(String line) throws IOException {
        String[] words = line.split(" ");
        for (InetAddress address : InetAddress.getAllByName(words[0] + ".example.org")) {
            if (address instanceof Inet6Address == words[1].equals("6")) {
                return new Socket(address, 8080);
            }
        }
        throw new IOException("no address for " + line);
    }

    private static void get(Socket socket) throws IOException {
        socket.getOutputStream().write("GET /file HTTP/1.1\r\nHost: example.org\r\n\r\n".getBytes());
        BufferedReader reply = new BufferedReader(new InputStreamReader(socket.getInputStream()));
        for (String line; !"hello".equals(line = reply.readLine()); ) {
            if (line == null) {
                throw new IOException("the connection was closed");
            }
        }
    }
}
