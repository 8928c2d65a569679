package lockstep.driver;

import java.io.File;
import java.io.IOException;
import java.util.Collections;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;

/**
 * Loads what the driver and the console tools may need, and ends. java/setup.sh has the JVM keep these classes in its own form.
 * With them a client starts with half the work.
 */
final class Classes {
    /** All of these packages: which classes of them a client loads depends on what brokers answer. */
    private static final String[] NEEDED = {
        "lockstep/", "org/apache/kafka/clients/", "org/apache/kafka/common/", "org/apache/kafka/tools/Console", "org/apache/kafka/tools/consumer/",
        "org/apache/kafka/server/util/", "com/fasterxml/jackson/core/", "com/fasterxml/jackson/databind/", "joptsimple/", "org/slf4j/",
    };

    private Classes() {}

    public static void main(String[] args) throws IOException {
        for (String path : System.getProperty("java.class.path").split(File.pathSeparator)) {
            try (JarFile jar = new JarFile(path)) {
                for (JarEntry entry : Collections.list(jar.entries())) {
                    load(entry.getName());
                }
            }
        }
    }

    private static void load(String file) {
        for (String begin : NEEDED) {
            if (file.startsWith(begin) && file.endsWith(".class")) {
                try {
                    Class.forName(file.substring(0, file.length() - ".class".length()).replace('/', '.'), false, Classes.class.getClassLoader());
                } catch (LinkageError | ClassNotFoundException e) {
                    return; // it is for something that is not there
                }
            }
        }
    }
}
