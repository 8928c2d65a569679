package lockstep.applications;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.state.CheckpointListener;

/** Passes values on, and fails the job once: at the first value after its third checkpoint. A file remembers that it has. */
final class FailOnce implements MapFunction<String, String>, CheckpointListener {
    private static final long serialVersionUID = 1L;

    private final String failed;
    private int checkpoints;

    FailOnce(String failed) {
        this.failed = failed;
    }

    @Override
    public void notifyCheckpointComplete(long id) {
        checkpoints++;
    }

    @Override
    public String map(String value) throws IOException {
        if (checkpoints == 3) {
            checkpoints++;
            try {
                Files.createFile(Path.of(failed));
            } catch (FileAlreadyExistsException e) {
                return value;
            }
            throw new IllegalStateException("this job fails once, at " + value);
        }
        return value;
    }
}
