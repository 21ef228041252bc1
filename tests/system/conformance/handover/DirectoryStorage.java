// Remote storage for Kafka (KIP-405) that keeps each segment in a local directory.

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteResourceNotFoundException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

public class DirectoryStorage implements RemoteStorageManager {
    private Path root;

    @Override
    public void configure(Map<String, ?> settings) {
        root = Path.of(settings.get("root").toString());
    }

    @Override
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(
            RemoteLogSegmentMetadata segment, LogSegmentData data) throws RemoteStorageException {
        var files = Map.of("LOG", data.logSegment(), "OFFSET", data.offsetIndex(),
            "TIMESTAMP", data.timeIndex(), "PRODUCER_SNAPSHOT", data.producerSnapshotIndex());
        try {
            var directory = Files.createDirectories(directoryOf(segment));
            for (var file : files.entrySet()) {
                Files.copy(file.getValue(), directory.resolve(file.getKey()));
            }
            Files.write(directory.resolve("LEADER_EPOCH"), Utils.toArray(data.leaderEpochIndex()));
        } catch (IOException failure) {
            throw new RemoteStorageException(failure);
        }
        return Optional.empty();
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start)
            throws RemoteStorageException {
        return read(segment, "LOG", start);
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start, int end)
            throws RemoteStorageException {
        return read(segment, "LOG", start);
    }

    @Override
    public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type)
            throws RemoteStorageException {
        return read(segment, type.name(), 0);
    }

    @Override
    public void deleteLogSegmentData(RemoteLogSegmentMetadata segment)
            throws RemoteStorageException {
        try {
            Utils.delete(directoryOf(segment).toFile());
        } catch (IOException failure) {
            throw new RemoteStorageException(failure);
        }
    }

    @Override
    public void close() {}

    private Path directoryOf(RemoteLogSegmentMetadata segment) {
        return root.resolve(segment.remoteLogSegmentId().id().toString());
    }

    private InputStream read(RemoteLogSegmentMetadata segment, String name, int start)
            throws RemoteStorageException {
        try {
            var stream = Files.newInputStream(directoryOf(segment).resolve(name));
            stream.skipNBytes(start);
            return stream;
        } catch (IOException failure) {
            throw new RemoteResourceNotFoundException(failure);
        }
    }
}
